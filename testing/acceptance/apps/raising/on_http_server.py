"""Notes on `http.server`. `/error` raises, and a response to HEAD has a body."""

import json
import os
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

notes: list[str] = []


class Notes(BaseHTTPRequestHandler):
    # With the default, HTTP/1.0, no connection would outlive its response.
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        self.fail_if_asked()
        self.respond(200, notes)

    do_HEAD = do_GET

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.fail_if_asked()
        text = json.loads(body)["text"]
        notes.append(text)
        self.respond(201, {"text": text, "position": len(notes) - 1})

    def fail_if_asked(self) -> None:
        if self.path == "/error":
            raise RuntimeError("the handler failed")

    def respond(self, status: int, value: object) -> None:
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command == "HEAD":
            # As from a slow disk: the body arrives when the next request may have been sent.
            time.sleep(0.02)
        self.wfile.write(body)


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Notes).serve_forever()
