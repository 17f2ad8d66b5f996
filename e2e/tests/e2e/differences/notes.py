"""Notes in SQLite. A POST adds its path, and below /coin/ also shows a bit on which replicas do not
agree. A GET lists the notes."""

import json
import sqlite3
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

database = sqlite3.connect("/data/notes.db", isolation_level=None)
database.execute("CREATE TABLE IF NOT EXISTS notes (path TEXT)")


class Notes(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.respond([row[0] for row in database.execute("SELECT path FROM notes ORDER BY rowid")])

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        row = database.execute("INSERT INTO notes VALUES (?)", [self.path]).lastrowid
        bit = Path("/proc/sys/kernel/random/uuid").read_text() < "8"
        self.respond([row, self.path.startswith("/coin/") and bit])

    def respond(self, document: object) -> None:
        body = json.dumps(document).encode()
        self.send_response_only(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


HTTPServer(("127.0.0.1", 8080), Notes).serve_forever()
