"""Rows in SQLite, with reads that suit readers and reads that do not. The argument is a variant."""

import contextlib
import fcntl
import functools
import os
import random
import socket
import sqlite3
import sys
import tempfile
import time
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

VARIANT = sys.argv[1]


def query(statement: str) -> object:
    with contextlib.closing(sqlite3.connect("shelf.db")) as connection, connection:
        return connection.execute(statement).fetchall()


def count() -> object:
    return query("SELECT count(*) FROM books")


if "BYZANTINE_READER" not in os.environ:
    query("PRAGMA journal_mode=" + ("WAL" if VARIANT.startswith("wal") else "DELETE"))
    query("CREATE TABLE IF NOT EXISTS books (id)")
    query("CREATE TABLE IF NOT EXISTS visits (id)")
    if VARIANT == "wal-open":
        kept = sqlite3.connect("shelf.db")
        kept.execute("SELECT * FROM books").fetchall()
if VARIANT == "lock":
    fcntl.flock(os.open(".", os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)

if VARIANT == "server":
    store = socket.socket(socket.AF_UNIX)
    if "BYZANTINE_READER" in os.environ:
        store.connect("store.sock")
    else:
        Path("store.sock").unlink(missing_ok=True)
        store.bind("store.sock")
        store.listen()

FILE_CACHE = Path(tempfile.gettempdir(), "count.cache")


def filed() -> str:
    if not FILE_CACHE.exists():
        FILE_CACHE.write_text(str(count()))
    return FILE_CACHE.read_text()


cached = functools.cache(count)
brief = functools.cache(lambda _second: count())
memory = {"loaded": count() if VARIANT == "plain" else None}
numbers = random.Random()


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        query("INSERT INTO books VALUES (1)")
        cached.cache_clear()
        FILE_CACHE.unlink(missing_ok=True)
        memory["loaded"] = count()
        self.respond("ok")

    def do_GET(self) -> None:
        if self.path == "/visit":
            with contextlib.suppress(sqlite3.OperationalError):
                query("INSERT INTO visits VALUES (1)")
        views: dict[str, Callable[[], object]] = {
            "/books": count,
            "/cached": cached,
            "/filed": filed,
            "/brief": lambda: brief(int(time.time())),
            "/loaded": lambda: memory["loaded"],
            "/lucky": lambda: f"{numbers.getrandbits(64):x}",
        }
        self.respond(views.get(self.path, str)())

    def respond(self, value: object) -> None:
        self.send_response(200)
        self.send_header("content-length", str(len(str(value))))
        self.end_headers()
        self.wfile.write(str(value).encode())


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
