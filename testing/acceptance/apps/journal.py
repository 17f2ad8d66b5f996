#!/usr/bin/env python3
"""An unmodified app that records everything a replica gives it: time, randomness and headers.

Its state changes if a replayed request differs from the original one in any of these. It draws no
randomness at startup, because each Python version consumes a different amount there.
"""

import hashlib
import json
import os
import time
import uuid
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

STARTED = time.time_ns()
ENTRIES: list[dict[str, object]] = []


def pay(body: bytes) -> str:
    upstream = HTTPConnection(os.environ["PAYMENTS_URL"].removeprefix("http://"))
    upstream.request("POST", "/charges", body)
    with upstream.getresponse() as response:
        return f"{response.status} {response.read().decode()}"


class Journal(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def handle_request(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", "0")))
        match self.path.partition("?")[0]:
            case "/entries" if self.command in ("GET", "HEAD"):
                self.respond(200, {"started": STARTED, "entries": ENTRIES})
            case "/entries":
                ENTRIES.append(self.entry(body))
                self.respond(201, ENTRIES[-1])
            case "/pay":
                ENTRIES.append(self.entry(body) | {"receipt": pay(body)})
                self.respond(201, ENTRIES[-1])
            case "/echo":
                self.respond(200, self.received(body))
            case "/redirect":
                self.respond(303, {}, ("location", "/echo"))
            case "/cookies":
                self.respond(200, {}, ("set-cookie", "b=1"), ("set-cookie", "a=Z\xfcrich"))
            case "/long-header":
                self.respond(200, {}, ("x-long", "v" * int(self.path.partition("?")[2])))
            case "/many-headers":
                numbers = range(int(self.path.partition("?")[2]))
                self.respond(200, {}, *((f"x{number}", "1") for number in numbers))
            case "/brotli":
                self.respond(200, {}, ("content-encoding", "br"))
            case "/replica":
                self.respond(200, {"replica": os.environ["BYZANTINE_REPLICA"]})
            case "/empty":
                self.send_response(204)
                self.end_headers()
            case "/error":
                self.respond(500, {"error": "requested"})
            case _:
                self.respond(404, {})

    do_GET = do_HEAD = do_POST = do_PUT = do_PATCH = do_DELETE = do_OPTIONS = handle_request

    def entry(self, body: bytes) -> dict[str, object]:
        inputs = {"id": str(uuid.uuid4()), "time": time.time_ns(), "random": os.urandom(8).hex()}
        return inputs | self.received(body)

    def received(self, body: bytes) -> dict[str, object]:
        return {
            "request": self.requestline,
            "headers": self.headers.items(),
            "body": hashlib.sha256(body).hexdigest(),
        }

    def respond(self, status: int, document: object, *headers: tuple[str, str]) -> None:
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        for name, value in headers:
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Journal).serve_forever()
