#!/bin/sh
# Usage: start.sh PORT. Runs Debian's apache2-bin, whose workers are never root.
set -eu
mkdir -p logs files locks
[ "$(id -u)" -ne 0 ] || chown -R www-data: files locks
LISTEN_PORT=$1 exec /usr/sbin/apache2 -d "$PWD" -f httpd.conf -D FOREGROUND
