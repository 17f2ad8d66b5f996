"""Issues tickets from the given number of worker processes, or as a WSGI app.

Each process draws once at its first ticket, as SQLite does at its first write.
"""

import functools
import os
import signal
import sys
from collections.abc import Iterable
from wsgiref.simple_server import make_server
from wsgiref.types import StartResponse, WSGIEnvironment


@functools.cache
def seed() -> bytes:
    return os.urandom(44)


def application(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
    environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
    drawn = seed()[:4] + os.urandom(8)
    start_response("200 OK", [("Content-Type", "text/plain")])
    return [drawn.hex().encode()]


if __name__ == "__main__":
    server = make_server("127.0.0.1", int(os.environ["PORT"]), application)
    for _ in range(int(sys.argv[1])):
        if os.fork() == 0:
            while True:
                # The kernel wakes the worker that has waited longest.
                connection, address = server.get_request()
                server.process_request(connection, address)
    signal.pause()
