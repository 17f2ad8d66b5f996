#!/usr/bin/env python3
"""Responds with 204 to a GET with `Authorization: yes`, and with 401 to any other."""

import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Guarded(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        self.send_response_only(204 if self.headers["Authorization"] == "yes" else 401)
        self.send_header("Content-Length", "0")
        self.end_headers()


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Guarded).serve_forever()
