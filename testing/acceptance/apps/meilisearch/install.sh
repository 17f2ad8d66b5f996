#!/bin/sh
set -eu
micromamba create -q -y -p "$PWD/conda" -c conda-forge meilisearch=1.5.1
mkdir -p bin
ln -s ../conda/bin/meilisearch bin/meilisearch
