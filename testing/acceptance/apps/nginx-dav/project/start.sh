#!/bin/sh
# nginx takes its port only from its configuration.
set -eu
mkdir -p logs files
sed "s/PORT/$PORT/; s/USER/$(id -un)/" nginx.conf.in > nginx.conf
exec nginx -p "$PWD" -c nginx.conf -e logs/error.log
