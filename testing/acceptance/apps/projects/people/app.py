"""Keeps people in SQLite. POST adds the text in its body, and GET lists them all.

With STAMP set, the text of that file is stored too, which no response to a write shows.
"""

import json
import os
import sqlite3
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

COLUMN = Path("column").read_text().strip()
DATABASE = sqlite3.connect("people.db", isolation_level=None)
DATABASE.execute("PRAGMA synchronous = OFF")


class People(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path == "/files":
            self.respond({str(it): it.read_text() for it in sorted(Path("uploads").iterdir())})
        elif self.path == "/people":
            rows = DATABASE.execute(f"SELECT {COLUMN} FROM people ORDER BY rowid")
            self.respond([name for (name,) in rows])
        else:
            self.respond("up")

    def do_POST(self) -> None:
        name = json.loads(self.rfile.read(int(self.headers["content-length"])))
        stamp = Path(os.environ["STAMP"]).read_text() if "STAMP" in os.environ else ""
        DATABASE.execute("INSERT INTO people VALUES (?)", (name + stamp,))
        self.respond(name)

    def respond(self, value: object) -> None:
        body = json.dumps(value).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), People).serve_forever()
