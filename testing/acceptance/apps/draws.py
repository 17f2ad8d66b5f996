"""A list of numbers from a generator that is seeded at the start, and is in no snapshot.

A POST adds one, and writes the list to a file too. Every response is the whole list. While the file
named by the argument exists, a new process draws other numbers, so its replay differs.
"""

import os
import random
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

GENERATOR = random.Random(os.urandom(16))
if Path(sys.argv[1]).exists():
    GENERATOR.random()
NUMBERS: list[str] = []


class Draws(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = " ".join(NUMBERS).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        self.content()
        NUMBERS.append(str(GENERATOR.getrandbits(48)))
        Path("numbers.txt").write_text(" ".join(NUMBERS))
        self.do_GET()

    def do_PUT(self) -> None:
        NUMBERS[:] = self.content().split()
        self.do_GET()

    def content(self) -> str:
        return self.rfile.read(int(self.headers.get("content-length", 0))).decode()

    def log_message(self, format: str, *args: object) -> None:
        pass


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Draws).serve_forever()
