#!/bin/sh
# Usage: start.sh PORT. By default PHP keeps sessions outside the project, where replicas share them.
set -eu
mkdir -p data/sessions
exec php -d "session.save_path=$PWD/data/sessions" -S "127.0.0.1:$1"
