"""Uploads, moves and lists files with curl. The response to a new file names the server's port."""

import json
from pathlib import Path

from items import curl
from rounds import Items, play, url


def read() -> Items:
    return [(entry["name"], entry) for entry in json.loads(curl(f"{url()}/"))]


def add(name: str) -> None:
    Path("upload").write_text(name * 10_000)
    curl("--upload-file", "upload", f"{url()}/part")
    curl("--request", "MOVE", "--header", f"Destination: /{name}", f"{url()}/part")


play(read, add)
