"""Stores a row and a file for each POST, beside its own code. GET counts both."""

import os
import sqlite3
import time
import uuid
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

HERE = Path(__file__).resolve().parent
UPLOADS = HERE / "uploads"
UPLOADS.mkdir(exist_ok=True)
DATABASE = sqlite3.connect(HERE / "rows.db", isolation_level=None)
DATABASE.execute("PRAGMA journal_mode = WAL")
DATABASE.execute("PRAGMA synchronous = OFF")
DATABASE.execute("CREATE TABLE IF NOT EXISTS rows (name TEXT, created REAL)")


class Rows(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        (rows,) = DATABASE.execute("SELECT count(*) FROM rows").fetchone()
        self.respond(f"{rows} rows, {len(os.listdir(UPLOADS))} files")

    def do_POST(self) -> None:
        name = uuid.uuid4().hex
        (UPLOADS / name).write_bytes(self.rfile.read(int(self.headers["content-length"])))
        inserted = DATABASE.execute("INSERT INTO rows VALUES (?, ?)", (name, time.time()))
        self.respond(f"row {inserted.lastrowid}: {name}")

    def respond(self, text: str) -> None:
        self.send_response(200)
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, format: str, *args: object) -> None:
        pass


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Rows).serve_forever()
