"""Counts POSTs in SQLite. With the argument `late`, it commits only at SIGTERM."""

import os
import signal
import sqlite3
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

DATABASE = sqlite3.connect("rows.db")
DATABASE.execute("CREATE TABLE IF NOT EXISTS rows (number INTEGER PRIMARY KEY)")


class Rows(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = b"%d" % DATABASE.execute("SELECT count(*) FROM rows").fetchone()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        DATABASE.execute("INSERT INTO rows DEFAULT VALUES")
        if "late" not in sys.argv:
            DATABASE.commit()
        self.do_GET()

    def log_message(self, format: str, *args: object) -> None:
        pass


def stop(*_: object) -> None:
    DATABASE.commit()
    os._exit(0)


signal.signal(signal.SIGTERM, stop)
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Rows).serve_forever()
