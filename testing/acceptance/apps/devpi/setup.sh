#!/bin/sh
set -eu
devpi-init --serverdir store --no-root-pypi
devpi-gen-secret --secretfile secret
