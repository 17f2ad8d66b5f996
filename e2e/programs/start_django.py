"""The image's entrypoint: creates the database at the first start, then serves."""

import os
import subprocess
import sys
from pathlib import Path

MANAGE = [sys.executable, "manage.py"]

if not Path("db.sqlite3").exists():
    subprocess.run([*MANAGE, "migrate"], check=True)
    account = ["--no-input", "--username", "admin", "--email", "admin@example.com"]
    subprocess.run([*MANAGE, "createsuperuser", *account], check=True)
os.execv(sys.executable, [*MANAGE, "runserver", "--noreload", os.environ["PORT"]])
