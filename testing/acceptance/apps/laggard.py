#!/usr/bin/env python3
"""A deterministic counter. The replica that `POST /late/N` names takes five seconds longer."""

import os
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

DELAY_SECONDS = 5


class Laggard(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    writes = 0

    def do_GET(self) -> None:
        body = f"{Laggard.writes}".encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", "0")))
        if self.path == f"/late/{os.environ['BYZANTINE_REPLICA']}":
            time.sleep(DELAY_SECONDS)
        Laggard.writes += 1
        self.do_GET()

    def log_message(self, format: str, *args: object) -> None:
        pass


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Laggard).serve_forever()
