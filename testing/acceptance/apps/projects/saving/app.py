"""Counts POST requests in memory, and saves the count at SIGTERM.

It saves only once the file GATE exists, and then exits with the code in that file, or else CODE.
Usage: app.py GATE CODE
"""

import os
import signal
import sys
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

GATE, CODE, SAVED = Path(sys.argv[1]), int(sys.argv[2]), Path("count")


class Counter(BaseHTTPRequestHandler):
    count = int(SAVED.read_text()) if SAVED.exists() else 0

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        Counter.count += 1
        self.send_response(200)
        self.send_header("content-length", "0")
        self.end_headers()

    def log_message(self, format: str, *args: object) -> None:
        pass


def save(*_: object) -> None:
    while not GATE.exists():
        time.sleep(0.05)
    code = int(GATE.read_text() or CODE)
    SAVED.write_text(str(Counter.count))
    os._exit(code)


signal.signal(signal.SIGTERM, save)
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Counter).serve_forever()
