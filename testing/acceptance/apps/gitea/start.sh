#!/bin/sh
# Usage: start.sh GITEA. Sets up Gitea in the working directory as its installer would, and runs it.
set -eu
gitea=$1
export GITEA_WORK_DIR="$PWD" GITEA_I_AM_BEING_UNSAFE_RUNNING_AS_ROOT=true
mkdir -p custom/conf
cat > custom/conf/app.ini <<END
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = $PORT
ROOT_URL = http://git.example/
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
END
"$gitea" migrate > /dev/null
"$gitea" admin user create --admin --username owner --email owner@git.example --random-password \
    --must-change-password=false > /dev/null
"$gitea" admin user generate-access-token --username owner --scopes all --raw |
    tail -n 1 | sed "s/^/token=/"
exec "$gitea" web
