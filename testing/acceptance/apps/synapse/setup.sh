#!/bin/sh
set -eu
synapse_homeserver --server-name localhost --config-path homeserver.yaml --generate-config \
    --report-stats=no
sed -i "s|$PWD/||" homeserver.yaml localhost.log.config
