"""Creates, lists and calls stubs with curl, and verifies the number of calls."""

import json

from items import curl
from rounds import Items, expect, play, url

ADMIN = f"{url()}/__admin"


def read() -> Items:
    return [(stub["name"], stub) for stub in json.loads(curl(f"{ADMIN}/mappings"))["mappings"]]


def add(name: str) -> None:
    request = {"method": "GET", "url": f"/{name}"}
    stub = {"name": name, "request": request, "response": {"status": 200, "body": name}}
    curl("--json", json.dumps(stub), f"{ADMIN}/mappings")
    expect("the stub's response", curl(f"{url()}/{name}"), name)
    calls = json.loads(curl("--json", json.dumps(request), f"{ADMIN}/requests/count"))
    expect("the number of calls", calls["count"], 1)


play(read, add)
