"""Notes in SQLite, which a replay can answer differently.

A POST to /dated is refused once the directory FAULTS holds the file `expired`, and by replica 2
alone with `expired-2`. With `unequal`, each replica also writes a file of its own.
"""

import os
import signal
import sqlite3
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

FAULTS = Path(sys.argv[1])
DATABASE = sqlite3.connect("notes.db", isolation_level=None)
DATABASE.execute("create table if not exists notes (path)")


class Notes(BaseHTTPRequestHandler):
    def respond(self, status: int) -> None:
        (count,) = DATABASE.execute("select count(*) from notes").fetchone()
        body = str(count).encode()
        self.send_response(status)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        self.respond(200)

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        names = ["expired", "expired-" + os.environ.get("BYZANTINE_REPLICA", "")]
        if self.path == "/dated" and any((FAULTS / it).exists() for it in names):
            self.respond(403)
            return
        if (FAULTS / "unequal").exists():
            Path("writer").write_text(os.environ["BYZANTINE_REPLICA"])
        DATABASE.execute("insert into notes values (?)", (self.path,))
        self.respond(200)

    def log_message(self, format: str, *args: object) -> None:
        pass


def stop(*_: object) -> None:
    DATABASE.close()
    sys.exit(0)


signal.signal(signal.SIGTERM, stop)
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Notes).serve_forever()
