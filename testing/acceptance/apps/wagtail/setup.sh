#!/bin/sh
set -eu
wagtail start mysite .
printf 'SESSION_COOKIE_AGE = 20\nWAGTAIL_ENABLE_UPDATE_CHECK = False\n' > mysite/settings/local.py
python manage.py migrate
DJANGO_SUPERUSER_PASSWORD=admin-password \
    python manage.py createsuperuser --no-input --username admin --email admin@example.com
