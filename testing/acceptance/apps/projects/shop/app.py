"""Orders in SQLite. A POST stores the variable PRICE without showing it, and a GET gives the total.

At SIGTERM it notes the stop in the database, and moves the write-ahead log into it.
"""

import os
import signal
import sqlite3
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

DATABASE = sqlite3.connect("shop", autocommit=True)
DATABASE.execute("pragma journal_mode=wal")
DATABASE.execute("create table if not exists orders (price)")


class Shop(BaseHTTPRequestHandler):
    def respond(self, number: int) -> None:
        body = str(number).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        self.respond(int(DATABASE.execute("select total(price) from orders").fetchone()[0]))

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        DATABASE.execute("insert into orders values (?)", (int(os.environ["PRICE"]),))
        self.respond(0)

    def log_message(self, format: str, *args: object) -> None:
        pass


def stop(*_: object) -> None:
    DATABASE.execute("pragma user_version=1")
    DATABASE.close()
    sys.exit(0)


signal.signal(signal.SIGTERM, stop)
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Shop).serve_forever()
