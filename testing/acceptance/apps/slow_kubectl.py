#!/usr/bin/env python3
"""Stands in for kubectl on a link that drops what is in transit when a remote command exits.

`objects.json` in the working directory has the answers to `get`, by kind. `exec` runs the program
in SIDECAR, with the directory `volumes/POD` as the pod's volume. With EARLIER set, that program has
no `volume relay`, as in earlier releases. With FAST set, nothing is dropped.
"""

import json
import os
import select
import subprocess
import sys
from pathlib import Path
from typing import Any

IN_TRANSIT = 4096
TRANSIT_SECONDS = 0.5
COPIES = Path("copies.json")


def get(kind: str, flags: list[str]) -> None:
    if any("byzantine.dev/copy=" in flag for flag in flags):
        print(COPIES.read_text() if COPIES.exists() else "")
    else:
        objects = {"namespace": {}, **json.loads(Path("objects.json").read_text())}
        print(json.dumps(objects.get(kind)))


def create() -> None:
    created: dict[str, Any] = json.load(sys.stdin)
    if created.get("kind") == "List":
        for pod in created["items"]:
            pod["status"] = {"phase": "Running"}
        COPIES.write_text(json.dumps(created))
    print(json.dumps(created))


def execute(pod: str, flags: list[str], arguments: list[str]) -> int:
    if "EARLIER" in os.environ and "relay" in arguments:
        return 2
    places = {
        "/volume": f"volumes/{pod}",
        "--config=/etc/byzantine/sidecar.yaml": "--config=sidecar.json",
    }
    command = [os.environ["SIDECAR"], *(places.get(word, word) for word in arguments)]
    stdin = None if {"--stdin", "--stdin=true"} & set(flags) else subprocess.DEVNULL
    remote = subprocess.Popen(command, stdin=stdin, stdout=subprocess.PIPE)
    assert remote.stdout
    source, held = remote.stdout.fileno(), b""
    while True:
        is_quiet = not select.select([source], [], [], TRANSIT_SECONDS)[0]
        more = b"" if is_quiet else os.read(source, 1 << 16)
        if not is_quiet and not more:
            deliver(held if "FAST" in os.environ else b"")
            return remote.wait()
        held += more
        arrived = len(held) if is_quiet else max(len(held) - IN_TRANSIT, 0)
        deliver(held[:arrived])
        held = held[arrived:]


def deliver(output: bytes) -> None:
    sys.stdout.buffer.write(output)
    sys.stdout.buffer.flush()


def main() -> int:
    end = sys.argv.index("--") if "--" in sys.argv else len(sys.argv)
    flags = [word for word in sys.argv[1:end] if word.startswith("-")]
    verb, *names = (word for word in sys.argv[1:end] if not word.startswith("-"))
    if verb == "get":
        get(names[0], flags)
    elif verb == "create":
        create()
    elif verb == "delete":
        COPIES.unlink(missing_ok=True)
    elif verb == "exec" and (code := execute(names[0], flags, sys.argv[end + 2 :])):
        print(f"command terminated with exit code {code}", file=sys.stderr)
        return code
    return 0


sys.exit(main())
