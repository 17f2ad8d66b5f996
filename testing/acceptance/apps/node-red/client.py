"""Deploys flows with an HTTP endpoint through the admin API, calls them and lists them."""

import json

from items import curl
from rounds import Items, expect, play, url


def read() -> Items:
    nodes = json.loads(curl(f"{url()}/flows"))
    return [(node["label"], node) for node in nodes if node["type"] == "tab"]


def add(name: str) -> None:
    source = {"type": "http in", "method": "get", "url": f"/{name}", "wires": [[f"{name}-out"]]}
    nodes = [{"id": f"{name}-in", **source}, {"id": f"{name}-out", "type": "http response"}]
    curl("--json", json.dumps({"label": name, "nodes": nodes}), f"{url()}/flow")
    expect("the flow's response", json.loads(curl(f"{url()}/{name}?say=hello")), {"say": "hello"})


play(read, add)
