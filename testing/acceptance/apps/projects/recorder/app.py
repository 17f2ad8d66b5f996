"""Stores all of a POST to /pay, and of the outcall that it causes, in SQLite in WAL mode.

POST /forget deletes those rows and vacuums, without a checkpoint. Each POST returns the rows.
"""

import json
import os
import sqlite3
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.request import urlopen

DATABASE = sqlite3.connect("db", isolation_level=None)
DATABASE.executescript("PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS notes (note)")


class Recorder(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"] or 0)).decode()
        if self.path.startswith("/pay"):
            name = "-".join(["marker", "of", "an", "outcall"])
            charge = json.dumps({"note": name, "padding": len(body) // 2}).encode()
            url = f"{os.environ['PAYMENTS_URL']}/charges?{name}"
            receipt = urlopen(url, charge).read().decode()
            note = " ".join([self.path, self.headers["x-note"], name, receipt, body])
            DATABASE.execute("INSERT INTO notes VALUES (?)", [note])
        elif self.path == "/forget":
            DATABASE.executescript("DELETE FROM notes; INSERT INTO notes VALUES ('kept'); VACUUM")
        rows = "".join(row[0] for row in DATABASE.execute("SELECT note FROM notes")).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(rows)))
        self.end_headers()
        self.wfile.write(rows)


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Recorder).serve_forever()
