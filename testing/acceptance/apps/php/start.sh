exec php -S "127.0.0.1:$PORT" "$(dirname "$0")/index.php"
