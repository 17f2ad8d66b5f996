"""Notes in SQLite, which a replay can answer differently.

A POST to /dated is refused once the directory FAULTS holds the file `expired`, and by replica 2
alone with `expired-2`. With `unequal`, each replica also writes a file of its own. With `unseeded`,
the app starts only on an existing database.
With `expired`, a POST to /quiet is not stored, but has the same response. A POST to /deep also
makes a folder that is too deep for a snapshot. With `wal`, the database is in WAL mode.
A GET of /visit writes a file, and then waits for `expired`.
"""

import os
import signal
import sqlite3
import sys
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

FAULTS = Path(sys.argv[1])
if (FAULTS / "unseeded").exists() and not Path("notes.db").exists():
    sys.exit("cannot create the first database")
DATABASE = sqlite3.connect("notes.db", isolation_level=None)
if (FAULTS / "wal").exists():
    DATABASE.execute("pragma journal_mode = wal")
DATABASE.execute("create table if not exists notes (path)")


class Notes(BaseHTTPRequestHandler):
    def respond(self, status: int) -> None:
        (count,) = DATABASE.execute("select count(*) from notes").fetchone()
        body = b"" if self.path == "/quiet" else str(count).encode()
        self.send_response(status)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        if self.path == "/visit":
            Path("visit").write_text("seen")
            while not (FAULTS / "expired").exists():
                time.sleep(0.1)
        self.respond(200)

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        names = ["expired", "expired-" + os.environ.get("BYZANTINE_REPLICA", "")]
        if self.path == "/dated" and any((FAULTS / it).exists() for it in names):
            self.respond(403)
            return
        if (FAULTS / "unequal").exists():
            Path("writer").write_text(os.environ["BYZANTINE_REPLICA"])
        if self.path == "/deep":
            os.makedirs("d/" * 131)
        if self.path != "/quiet" or not (FAULTS / "expired").exists():
            DATABASE.execute("insert into notes values (?)", (self.path,))
        self.respond(200)

    def log_message(self, format: str, *args: object) -> None:
        pass


def stop(*_: object) -> None:
    DATABASE.close()
    sys.exit(0)


signal.signal(signal.SIGTERM, stop)
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Notes).serve_forever()
