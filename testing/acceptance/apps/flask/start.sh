set -e
app=$(dirname "$0")
"$app/bin/flask" --app "$app/app.py" init-db
exec "$app/bin/flask" --app "$app/app.py" run --port "$PORT"
