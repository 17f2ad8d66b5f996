set -e
app=$(dirname "$0")
"$app/bin/python" "$app/manage.py" migrate
exec "$app/bin/gunicorn" --pythonpath "$app" --bind "127.0.0.1:$PORT" pages.wsgi
