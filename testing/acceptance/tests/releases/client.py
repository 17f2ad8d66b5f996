"""Sends requests with the Python client on PYTHONPATH, and prints the outcomes as JSON.

If the input names a `checkpoint` file, the client starts from it and saves its own there.
`deadline` is in seconds.
"""

import json
import sys
from pathlib import Path
from typing import Any

import httpx

import byzantine


def send(client: httpx.Client, request: dict[str, Any]) -> dict[str, object]:
    headers = dict(request["headers"])
    if request["key"] is not None:
        headers["idempotency-key"] = request["key"]
    try:
        response = client.request(
            request["method"], request["target"], headers=headers, content=request["body"]
        )
    except httpx.HTTPError as error:
        return {"Err": repr(error)}
    # A stored cookie would make a retry another request.
    client.cookies.clear()
    return {"Ok": [response.status_code, response.text]}


def main() -> None:
    given = json.loads(sys.argv[1])
    servers = given["servers"]
    saved = Path(given["checkpoint"]) if "checkpoint" in given else None
    options: dict[str, Any] = {}
    if saved and saved.exists():
        options["seen"] = byzantine.Checkpoint.parse(saved.read_text())
    if "deadline" in given:
        options["deadline"] = given["deadline"]
    transport = byzantine.Transport(servers, byzantine.Policy.read(given["policy"]), **options)
    with httpx.Client(transport=transport, base_url=servers[0], follow_redirects=True) as client:
        print(json.dumps([send(client, request) for request in given["requests"]]))
    if saved and transport.checkpoint:
        saved.write_text(str(transport.checkpoint))


if __name__ == "__main__":
    main()
