app=$(dirname "$0")
exec "$app/bin/fastapi" run "$app/main.py" --port "$PORT"
