"""An app whose main process starts a database server, on a Unix socket and on loopback.

Every request to /socket or /loopback tries to add a row through that server. A GET of /lock leaves
a transaction open on the database's file. Each response has the number of rows.
"""

import os
import select
import socket
import sqlite3
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

SOCKET = "/data/store.sock"
LOOPBACK = ("127.0.0.1", 5432)


def connect() -> sqlite3.Connection:
    return sqlite3.connect("/data/store.sqlite", timeout=0, isolation_level=None)


def serve(listeners: list[socket.socket]) -> None:
    database = connect()
    while True:
        for listener in select.select(listeners, [], [])[0]:
            with listener.accept()[0] as client:
                database.execute("INSERT INTO t VALUES (1)")
                client.sendall(b"added")


def add(path: str) -> str:
    family, address = (socket.AF_UNIX, SOCKET) if path == "/socket" else (socket.AF_INET, LOOPBACK)
    with socket.socket(family) as server:
        try:
            server.connect(address)
        except PermissionError:
            return "refused"
        return server.recv(16).decode()


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path == "/lock":
            DATABASE.execute("BEGIN")
        outcome = "read" if self.path in ("/", "/lock") else add(self.path)
        [(rows,)] = DATABASE.execute("SELECT count(*) FROM t")
        body = f"{outcome} {rows}".encode()
        self.wfile.write(b"HTTP/1.0 200 OK\r\ncontent-length: %d\r\n\r\n%s" % (len(body), body))

    def do_POST(self) -> None:
        self.do_GET()


if "BYZANTINE_READER" not in os.environ:
    connect().execute("CREATE TABLE IF NOT EXISTS t(x)")
    Path(SOCKET).unlink(missing_ok=True)
    both = [socket.create_server(SOCKET, family=socket.AF_UNIX), socket.create_server(LOOPBACK)]
    if not os.fork():
        serve(both)
DATABASE = connect()
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
