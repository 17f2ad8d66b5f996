#!/bin/sh
# PostgreSQL and the app of one replica, in the directory that is given. `byz run` empties that
# directory before each start and replays all earlier requests.
set -eu
here=$(dirname "$(realpath "$0")")
database=$1/database
# Debian keeps its programs out of the way.
PATH=$PATH:$(ls -d /usr/lib/postgresql/*/bin 2>/dev/null | tail -n 1)
export PGHOST="$database" PGUSER=app PGDATABASE=postgres

initdb --pgdata="$database" --username=app --auth=trust --encoding=UTF8 --locale=C --no-sync
# No port: the app finds the socket in the directory. What runs at times of its own is off, since it
# changes the order in which rows come that no ORDER BY sorts.
postgres -D "$database" -c unix_socket_directories="$database" -c listen_addresses= \
    -c autovacuum=off -c synchronize_seqscans=off -c fsync=off &
until pg_isready --quiet; do sleep 0.1; done
psql --quiet --set=ON_ERROR_STOP=1 --file="$here/schema.sql"
exec node "$here/server.js"
