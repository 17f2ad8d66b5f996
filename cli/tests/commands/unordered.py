"""Differs between replicas in the way that its argument names."""

import json
import os
import signal
import sqlite3
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

MODE = sys.argv[1]
REPLICA = int(os.environ.get("BYZANTINE_REPLICA", "0"))
NAMES = ["apple", "banana", "cherry", "damson"]
NAMES = NAMES[REPLICA:] + NAMES[:REPLICA]


class Rule:
    def __init__(self, number: int) -> None:
        self.number = number


# The thread frees objects at another point on each replica, as a timer would.
expired = [Rule(number) for number in range(50)]
rules = []
for number in range(2000):
    if number == (300 * REPLICA if MODE == "migration" else 0):
        thread = threading.Thread(target=expired.clear)
        thread.start()
        thread.join()
    rules.append(Rule(number))
constraints = set(rules[::20]) if MODE == "migration" else rules[::20]
columns = ", ".join(f"constraint rule{it.number} check (1)" for it in constraints)
database = sqlite3.connect("notes.db", isolation_level=None)
database.execute(f"create table if not exists notes (text, {columns})")


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        (count,) = database.execute("select count(*) from notes").fetchone()
        body = json.dumps(NAMES if self.path == "/names" else f"{count} notes").encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        database.execute("insert into notes values (?)", [REPLICA if MODE == "files" else "note"])
        if MODE == "files":
            Path("names.txt").write_text("\n".join(NAMES))
        if MODE == "time":
            # The doctor's instances can have one number, but the kernel's UUIDs always differ.
            seconds = int(Path("/proc/sys/kernel/random/uuid").read_text()[:7], 16)
            Path("saved.txt").write_text("equal")
            os.utime("saved.txt", (seconds, seconds))
        self.do_GET()


signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
if sys.argv[2:] != ["only"]:
    HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
