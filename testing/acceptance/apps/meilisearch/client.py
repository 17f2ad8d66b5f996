"""Adds documents with curl, waits for their tasks as the SDKs do, and lists and searches them."""

import json
import time

from items import curl
from rounds import SEEN, Items, expect, play, url

INDEX = f"{url()}/indexes/items"


def submit(address: str, body: object) -> None:
    task = f"{url()}/tasks/{json.loads(curl('--json', json.dumps(body), address))['taskUid']}"
    while (status := json.loads(curl(task))["status"]) in ("enqueued", "processing"):
        time.sleep(0.5)
    expect("the task's status", status, "succeeded")


def read() -> Items:
    return [(one["id"], one) for one in json.loads(curl(f"{INDEX}/documents"))["results"]]


def add(name: str) -> None:
    document = {"id": name, "title": f"The title of {name}"}
    submit(f"{INDEX}/documents", [document])
    expect("the best hit", json.loads(curl(f"{INDEX}/search?q={name}"))["hits"][0], document)


if not SEEN.exists():
    submit(f"{url()}/indexes", {"uid": "items", "primaryKey": "id"})
play(read, add)
