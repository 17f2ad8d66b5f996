"""Stores each POST in a file that is named by the time, and lists those files for a GET."""

import json
import os
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

STARTED = time.time_ns()
os.makedirs("notes", exist_ok=True)


class Notes(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        now = time.time_ns()
        with open(f"notes/{now}", "w"):
            pass
        header = int(self.headers["byzantine-time"])
        self.respond([now, header, STARTED, os.stat(f"notes/{now}").st_mtime_ns])

    def do_GET(self) -> None:
        self.respond(sorted(int(name) for name in os.listdir("notes")))

    def respond(self, numbers: list[int]) -> None:
        body = json.dumps(numbers).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Notes).serve_forever()
