"""An app that prints each request's path to both of its outputs, and imitates a mark."""

import os
from http.server import BaseHTTPRequestHandler, HTTPServer


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        os.write(1, f"out {self.path}\n".encode())
        if self.path == "/forge":
            os.write(1, b"[byz] request 999.0\n\0" + b"0" * 24 + b"request 999.0\n")
        os.write(2, f"err {self.path}\n".encode())
        self.send_response(200)
        self.send_header("content-length", "0")
        self.end_headers()

    def do_POST(self) -> None:
        self.do_GET()

    def log_message(self, format: str, *args: object) -> None:
        pass


os.write(1, b"started\n")
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
