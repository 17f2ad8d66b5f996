"""`/noise` shows bits on which replicas do not agree. A POST stores them."""

import os
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        noise = Path("/proc/sys/kernel/random/uuid").read_bytes()
        body = noise if self.path.partition("?")[0] == "/noise" else b"plain"
        if self.command == "POST":
            Path("stored.txt").write_bytes(body)
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET

    def log_message(self, format: str, *args: object) -> None:
        pass


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
