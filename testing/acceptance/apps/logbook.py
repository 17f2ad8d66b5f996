#!/usr/bin/env python3
"""An unmodified app whose state is files: POST adds an entry, and GET lists all entries.

An entry holds the time and a random number, so it changes if a replay provides other ones.
A POST to /guarded is refused unless the variable LOGBOOK_TOKEN is set, so its replay can differ.
"""

import json
import os
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

ENTRIES = Path("entries")


class Logbook(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        text = self.rfile.read(int(self.headers["content-length"])).decode()
        if self.path == "/guarded" and "LOGBOOK_TOKEN" not in os.environ:
            self.respond(403, "the token has expired")
            return
        entry = f"{time.time_ns()} {os.urandom(8).hex()} {text}"
        ENTRIES.mkdir(exist_ok=True)
        (ENTRIES / f"{len(os.listdir(ENTRIES)):04}").write_text(entry)
        self.respond(201, entry)

    def do_GET(self) -> None:
        self.respond(200, [file.read_text() for file in sorted(ENTRIES.glob("*"))])

    def respond(self, status: int, document: object) -> None:
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Logbook).serve_forever()
