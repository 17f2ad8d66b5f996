#!/usr/bin/env python3
"""An unmodified app that keeps uploads as files, with an index in SQLite.

Its listing changes if a file's content, name or modification time differs between replicas.
"""

import hashlib
import json
import os
import sqlite3
import sys
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

DATA = Path(sys.argv[1])


def query(statement: str, *values: str) -> list[tuple[str, str]]:
    database = sqlite3.connect(DATA / "index.db")
    database.execute("PRAGMA synchronous = OFF")
    with database:
        rows = database.execute(statement, values).fetchall()
    database.close()
    return rows


def describe(name: str, identifier: str) -> list[object]:
    path = DATA / "files" / identifier
    return [name, identifier, hashlib.sha256(path.read_bytes()).hexdigest(), path.stat().st_mtime]


class Shelf(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        rows = query("SELECT * FROM files ORDER BY rowid") if self.path == "/files" else []
        self.respond([describe(*row) for row in rows])

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        identifier = str(uuid.uuid4())
        (DATA / "files" / identifier).write_bytes(body)
        query("INSERT INTO files VALUES (?, ?)", self.path, identifier)
        self.respond(identifier)

    def respond(self, document: object) -> None:
        body = json.dumps(document).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


(DATA / "files").mkdir(exist_ok=True)
query("CREATE TABLE IF NOT EXISTS files (name, identifier)")
ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Shelf).serve_forever()
