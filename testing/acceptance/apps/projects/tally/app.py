"""Stores a row for each POST, and lists the rows on GET.

The row count is also kept in memory and saved only at a clean shutdown, and row ids come from a
generator that is seeded at the start. Both go wrong unless restart points and replays are exact.

With MARKS set, a file in that directory exists from SIGTERM until the next process listens.
With LOG set, each process appends its id to `app.log`, which then differs between the replicas.
"""

import json
import os
import random
import signal
import sqlite3
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from types import FrameType

SAVED = Path("count.json")
MARK = Path(os.environ.get("MARKS", os.environ.get("TMPDIR", ".")), os.environ["BYZANTINE_REPLICA"])
DATABASE = sqlite3.connect("rows.db", isolation_level=None)
DATABASE.execute("PRAGMA journal_mode = WAL")
DATABASE.execute("PRAGMA synchronous = OFF")
DATABASE.execute("CREATE TABLE IF NOT EXISTS rows (id INTEGER UNIQUE, name TEXT, created REAL)")
STATE = json.loads(SAVED.read_text() if SAVED.exists() else '{"count": 0, "starts": []}')
STATE["starts"].append(time.time())


class Rows(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        names = [name for (name,) in DATABASE.execute("SELECT name FROM rows ORDER BY rowid")]
        self.respond({**STATE, "names": names})

    def do_POST(self) -> None:
        name = json.loads(self.rfile.read(int(self.headers["content-length"])))
        row = (random.getrandbits(62), str(name), time.time())
        DATABASE.execute("INSERT INTO rows VALUES (?, ?, ?)", row)
        STATE["count"] += 1
        self.respond({"row": row, "count": STATE["count"]})

    def respond(self, value: object) -> None:
        body = json.dumps(value).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


def shut_down(number: int, frame: FrameType | None) -> None:
    MARK.touch()
    time.sleep(0.05)
    SAVED.write_text(json.dumps({**STATE, "stopped": time.time(), "token": os.urandom(4).hex()}))
    DATABASE.close()
    os._exit(0)


if "LOG" in os.environ:
    with Path("app.log").open("a") as log:
        print(os.environ["BYZANTINE_REPLICA"], time.monotonic(), file=log)
signal.signal(signal.SIGTERM, shut_down)
server = HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Rows)
MARK.unlink(missing_ok=True)
server.serve_forever()
