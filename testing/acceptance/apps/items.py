"""A round with curl, for a server that keeps JSON items under /items."""

import json

from rounds import Items, expect, play, run, url

CURL = ("curl", "--silent", "--show-error", "--max-time", "60")


def curl(*arguments: str) -> str:
    """The output of a request that must succeed."""
    return run(*CURL, "--fail-with-body", *arguments)


def read() -> Items:
    listed = json.loads(curl(f"{url()}/items"))
    return [(item["name"], item) for item in listed]


def add(name: str) -> None:
    curl("--json", json.dumps({"name": name}), f"{url()}/items")


def expect_not_found(path: str) -> None:
    """An error page often holds a timestamp or a trace ID."""
    status = run(*CURL, "--output", "error-page", "--write-out", "%{http_code}", f"{url()}{path}")
    expect(f"GET {path}", status, "404")


def play_items() -> None:
    play(read, add)
