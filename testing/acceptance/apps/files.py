"""A file store that streams: PUT stores a file, and GET returns it, compressed with `?gzip`."""

import gzip
import os
import shutil
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

CHUNK = 1 << 20


class Files(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def file(self) -> Path:
        return Path("file-" + Path(self.path.partition("?")[0]).name)

    def begin(self, length: int, coding: str = "") -> None:
        self.send_response(200)
        self.send_header("Content-Length", str(length))
        if coding:
            self.send_header("Content-Encoding", coding)
        self.end_headers()

    def do_PUT(self) -> None:
        left = int(self.headers["Content-Length"])
        with self.file().open("wb") as file:
            while chunk := self.rfile.read(min(left, CHUNK)):
                left -= file.write(chunk)
        self.begin(0)

    def do_GET(self) -> None:
        if not self.file().exists():
            self.begin(0)
        elif self.path.endswith("?gzip"):
            coded = gzip.compress(self.file().read_bytes(), 1, mtime=0)
            self.begin(len(coded), "gzip")
            self.wfile.write(coded)
        else:
            self.begin(self.file().stat().st_size)
            with self.file().open("rb") as file:
                shutil.copyfileobj(file, self.wfile, CHUNK)

    def log_message(self, format: str, *args: object) -> None:
        pass


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Files).serve_forever()
