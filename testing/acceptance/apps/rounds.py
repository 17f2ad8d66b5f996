"""One round of a server's client: check the stored data, add one item, and check again.

Usage: client.py URL. The working directory keeps what the previous round saw, so every round
also checks that identifiers, times and contents have not changed since then.
"""

import json
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

SEEN = Path("seen.json")

# The name of each item and everything that the server reports about it. A list, not a
# dictionary, so that a duplicate is noticed.
Items = list[tuple[str, Any]]


def url() -> str:
    """The server's address, without a trailing slash."""
    return sys.argv[1]


def expect(what: str, actual: object, expected: object) -> None:
    if actual != expected:
        raise AssertionError(f"{what}: expected {expected!r:.2000}, got {actual!r:.2000}")


def run(*command: str | Path) -> str:
    """Runs a command-line client and returns its output."""
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise AssertionError(f"{command} failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def play(read: Callable[[], Items], add: Callable[[str], None]) -> None:
    """Plays one round. `add` stores an item under the given name; `read` lists all items."""

    def stored() -> list[list[Any]]:
        return json.loads(json.dumps(sorted(read(), key=lambda item: item[0]), default=str))

    earlier = json.loads(SEEN.read_text()) if SEEN.exists() else []
    expect("the data of earlier rounds", stored(), earlier)
    name = f"item{len(earlier):02}"
    add(name)
    now = stored()
    expect("the names after the write", [item[0] for item in now], [*dict(earlier), name])
    expect("the earlier items after the write", now[:-1], earlier)
    SEEN.write_text(json.dumps(now))
