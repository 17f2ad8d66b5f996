"""Uploads, moves, lists and downloads files with curl."""

from pathlib import Path
from urllib.parse import urljoin
from xml.etree import ElementTree

from items import curl
from rounds import Items, expect, play, url

FIELDS = ("getcontentlength", "getlastmodified")


def read() -> Items:
    listing = curl("--request", "PROPFIND", "--header", "Depth: 1", f"{url()}/")
    items = []
    for entry in ElementTree.fromstring(listing):
        if name := entry.findtext("{DAV:}href", "").strip("/"):
            items.append((name, [entry.findtext(f".//{{DAV:}}{field}") for field in FIELDS]))
    return items


def add(name: str) -> None:
    Path("upload").write_text(name * 100)
    part = f"{url()}/part"
    location = curl("--upload-file", "upload", "-o", "page", "-w", "%header{location}", part)
    # Apache accepts only a destination on the host and port that it takes for its own.
    curl("--request", "MOVE", "--header", f"Destination: {urljoin(location, name)}", part)
    expect("the content", curl(f"{url()}/{name}"), name * 100)


play(read, add)
