# PostgreSQL does not start as root, and tests may: in a user namespace it has another id.
[ "$(id -u)" != 0 ] || set -- unshare --map-user=65534 --map-group=65534
exec "$@" "$(dirname "$0")/example/start.sh" "$PWD"
