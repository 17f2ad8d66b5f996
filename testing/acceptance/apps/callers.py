"""Tells each caller whom the app takes it for, and lists all callers at `/calls`."""

import hashlib
import json
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

CALLS: list[dict[str, object]] = []


class Callers(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle_request(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", "0")))
        if self.path == "/calls":
            self.respond(200, CALLS)
            return
        call: dict[str, object] = {
            "client": ", ".join(self.headers.get_all("byzantine-client", [])) or None,
            "request": f"{self.command} {self.path}",
            "body": hashlib.sha256(body).hexdigest(),
            "headers": sorted(name.lower() for name in self.headers),
        }
        if self.path != "/unordered":
            CALLS.append(call)
        self.respond(303 if self.path == "/moved" else 200, call)

    do_GET = do_POST = do_PUT = handle_request

    def respond(self, status: int, document: object) -> None:
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        if status == 303:
            self.send_header("location", "/target")
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Callers).serve_forever()
