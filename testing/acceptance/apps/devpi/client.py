"""Logs in once, and creates and lists indexes with curl. The login must stay valid."""

import base64
import json
from pathlib import Path

from items import curl
from rounds import Items, play, url

TOKEN = Path("token")


def read() -> Items:
    user = json.loads(curl("--header", "Accept: application/json", f"{url()}/root"))
    return list(user["result"]["indexes"].items())


def add(name: str) -> None:
    credentials = base64.b64encode(f"root:{TOKEN.read_text()}".encode()).decode()
    header = f"X-Devpi-Auth: {credentials}"
    curl("--request", "PUT", "--header", header, "--json", '{"bases": []}', f"{url()}/root/{name}")


if not TOKEN.exists():
    login = curl("--json", json.dumps({"user": "root", "password": ""}), f"{url()}/+login")
    TOKEN.write_text(json.loads(login)["result"]["password"])
play(read, add)
