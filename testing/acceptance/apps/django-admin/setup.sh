#!/bin/sh
set -eu
django-admin startproject mysite .
python manage.py migrate
DJANGO_SUPERUSER_PASSWORD=admin-password \
    python manage.py createsuperuser --no-input --username admin --email admin@example.com
