#!/usr/bin/env python3
"""`GET /slow` takes a second; `GET /most` returns the most requests that ever ran at once."""

import os
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Overlap(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    lock = threading.Lock()
    running = 0
    most = 0

    def do_GET(self) -> None:
        with self.lock:
            Overlap.running += 1
            Overlap.most = max(Overlap.most, Overlap.running)
        time.sleep(1 if self.path == "/slow" else 0)
        with self.lock:
            Overlap.running -= 1
        body = str(Overlap.most).encode() if self.path == "/most" else b""
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Overlap).serve_forever()
