"""An app that responds with the time, or with a count that it keeps in memory or in a file."""

import os
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

seen: list[str] = []


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        text = "ok"
        if self.path == "/clock":
            text = str(time.time())
        elif self.path == "/memory":
            seen.append(self.path)
            text = str(len(seen))
        elif self.path == "/file":
            with Path("count").open("a") as file:
                text = str(file.write(".") + file.tell())
        self.send_response(200)
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
