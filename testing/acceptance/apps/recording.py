"""Serves a recorded git fetch under git's media type, with its digest, as an object store does.

The path is the number of its progress messages.
"""

import base64
import hashlib
import os
from http.server import BaseHTTPRequestHandler, HTTPServer


class Store(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = b"0008NAK\n" + b"0009\2abcd" * int(self.path[1:]) + b"0009\1PACK0006\1x0000"
        digest = base64.b64encode(hashlib.sha256(body).digest()).decode()
        self.send_response(200)
        self.send_header("content-type", "application/x-git-upload-pack-result")
        self.send_header("content-digest", f"sha-256=:{digest}:")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Store).serve_forever()
