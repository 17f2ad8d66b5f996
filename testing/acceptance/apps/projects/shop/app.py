"""Orders in SQLite. A POST stores the variable PRICE without showing it, and a GET gives the total.

At SIGUSR1 it changes the database, as a timer would. At SIGTERM it does so too, and moves
the write-ahead log into it.
"""

import os
import signal
import sqlite3
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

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


def sweep(*_: object) -> None:
    DATABASE.execute("pragma user_version=1")
    Path("swept").touch()


def stop(*_: object) -> None:
    DATABASE.execute("pragma user_version=2")
    DATABASE.close()
    sys.exit(0)


signal.signal(signal.SIGUSR1, sweep)
signal.signal(signal.SIGTERM, stop)
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Shop).serve_forever()
