"""Uploads, moves, lists, downloads and deletes files with the webdav4 library."""

import io

from rounds import Items, expect, play, url
from webdav4.client import Client

client = Client(url(), timeout=60)


def content(name: str) -> bytes:
    return name.encode() * 10_000


def read() -> Items:
    items: Items = []
    for entry in client.ls("/"):
        name, downloaded = entry["name"], io.BytesIO()
        client.download_fileobj(name, downloaded)
        expect(f"{name} is intact", downloaded.getvalue() == content(name), True)
        items.append((name, [entry["etag"], entry["modified"], entry["content_length"]]))
    return items


def add(name: str) -> None:
    client.mkdir("incoming")
    client.upload_fileobj(io.BytesIO(content(name)), "incoming/part")
    client.move("incoming/part", name)
    client.remove("incoming")


play(read, add)
