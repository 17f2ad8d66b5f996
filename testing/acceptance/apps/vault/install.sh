#!/bin/sh
set -eu
micromamba create -q -y -p "$PWD/conda" -c conda-forge vault=2.0.1
mkdir -p bin
ln -s ../conda/bin/vault bin/vault
