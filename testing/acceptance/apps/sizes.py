"""Responds with as many bytes as the path says, and has no state.

/bytes/N has N bytes that begin with the query, /gzip/N the same compressed, and /stored/N the same
in gzip's framing without compression. /fields/N has a field of N bytes. /events never ends, and
leaves a request's body unread.
"""

import gzip
import os
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

LEVELS = {"gzip": 1, "stored": 0}


class Sizes(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        path, _, query = self.path.partition("?")
        kind, _, number = path[1:].partition("/")
        self.send_response(200)
        with suppress(ConnectionError):
            if kind == "events":
                self.stream()
            else:
                self.send_content(kind, query, int(number or 0))

    def do_POST(self) -> None:
        self.do_GET()

    def send_content(self, kind: str, query: str, size: int) -> None:
        body = query.encode().ljust(8192 if kind == "fields" else size, b"x")
        if kind == "fields":
            self.send_header("x-long", "x" * size)
        if kind in LEVELS:
            body = gzip.compress(body, LEVELS[kind], mtime=0)
            self.send_header("content-encoding", "gzip")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def stream(self) -> None:
        self.end_headers()
        while True:
            self.wfile.write(PIECE)

    def log_message(self, format: str, *args: object) -> None:
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 512


PIECE = b"x" * (1 << 20)

Server(("127.0.0.1", int(os.environ["PORT"])), Sizes).serve_forever()
