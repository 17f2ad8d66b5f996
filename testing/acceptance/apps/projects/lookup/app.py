"""Appends a random row to a file for each write, and reads the file for each GET.

Its argument is a directory outside of its state, through which a test steers and watches it.
"""

import functools
import json
import os
import random
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

ROWS = Path("rows.json")
OUTSIDE = Path(sys.argv[1])
REPLICA = os.environ["BYZANTINE_REPLICA"]
BEATS = OUTSIDE / f"beats-{REPLICA}"
IS_READER = "BYZANTINE_READER" in os.environ

# Each draw changes it, so a replay differs if the main process has seen a read that it skips.
GENERATOR = random.Random(1)


def rows() -> list[str]:
    return json.loads(ROWS.read_text()) if ROWS.exists() else []


@functools.cache
def cached_rows() -> list[str]:
    return rows()


def append(name: str) -> None:
    new = ROWS.with_suffix(".new")
    new.write_text(json.dumps([*rows(), f"{name} {GENERATOR.random()}"]))
    new.replace(ROWS)


def wait_for_another_read(ordinal: str) -> None:
    """Leaves a mark if another reader of this replica is in this function too."""
    own = OUTSIDE / f"waiting-{REPLICA}-{ordinal}"
    own.touch()
    met = OUTSIDE / f"met-{REPLICA}"
    for _ in range(20):
        if len(list(OUTSIDE.glob(f"waiting-{REPLICA}-*"))) > 1:
            met.touch()
        if met.exists():
            break
        time.sleep(0.01)
    own.unlink()


def beats_within_a_moment() -> int:
    """How often the hanging readers of this replica show that they run."""
    before = BEATS.stat().st_size
    time.sleep(0.2)
    return BEATS.stat().st_size - before


def exit_after_a_varying_delay() -> None:
    with (OUTSIDE / f"exits-{REPLICA}").open("a") as exits:
        exits.write(".")
        delay = (0.0, 0.3, 0.02, 0.15)[exits.tell() % 4]
    threading.Timer(delay, os._exit, [1]).start()


class Lookup(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path == "/health":
            self.check_health()
            return
        GENERATOR.random()
        if self.path == "/logout":
            append(self.path)
        elif self.path == "/meet":
            wait_for_another_read(self.headers["Byzantine-Ordinal"])
        self.respond(cached_rows() if self.path == "/cached" else rows())

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", "0")))
        append(self.path)
        self.respond(rows())
        if self.path == "/explode":
            exit_after_a_varying_delay()

    def check_health(self) -> None:
        """While the app is deaf, it passes one check and refuses all other connections."""
        mark = OUTSIDE / f"deaf-{REPLICA}"
        is_deaf = mark.exists() and not mark.with_suffix(".cured").exists()
        if is_deaf:
            SERVER.socket.close()
            mark.write_text("deaf")
        self.wfile.write(b"HTTP/1.0 200 OK\r\ncontent-length: 0\r\n\r\n")
        if is_deaf:
            self.connection.close()
            time.sleep(3600)

    def respond(self, found: list[str]) -> None:
        page = {"rows": found, "reader": IS_READER, "drawn": os.urandom(4).hex()}
        if self.path == f"/differ/{REPLICA}":
            page["differs"] = True
        elif self.path == "/watch":
            page["beats"] = beats_within_a_moment()
        body = json.dumps(page).encode()
        self.wfile.write(b"HTTP/1.0 200 OK\r\ncontent-length: %d\r\n\r\n%s" % (len(body), body))


if IS_READER and (OUTSIDE / "write-at-start").exists():
    append("start")
while IS_READER and (OUTSIDE / "hang-at-start").exists():
    with BEATS.open("a") as beats:
        beats.write(".")
    time.sleep(0.02)
SERVER = HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Lookup)
SERVER.serve_forever()
