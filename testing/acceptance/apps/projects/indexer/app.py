"""Indexes each POST after its response, loads its index after it listens, and reports durations.

GET lists the index, with the monotonic clock's value at each POST. All of that depends on the
machine, unless the timing is agreed.
"""

import hashlib
import json
import os
import queue
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

SAVED = Path("index.json")
TASKS: queue.Queue[object] = queue.Queue()
INDEX: list[object] = []


def compute(rounds: int) -> None:
    hashlib.pbkdf2_hmac("sha256", b"", b"", rounds)


def work() -> None:
    compute(300_000)
    INDEX.extend(json.loads(SAVED.read_text()) if SAVED.exists() else [])
    while True:
        document = TASKS.get()
        compute(100_000)
        INDEX.append([document, time.time(), os.urandom(4).hex()])
        SAVED.write_text(json.dumps(INDEX))


class Index(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        began = time.process_time_ns()
        compute(2000)
        self.respond({"index": INDEX, "nanoseconds": time.process_time_ns() - began})

    def do_POST(self) -> None:
        document = json.loads(self.rfile.read(int(self.headers["content-length"])))
        received = time.monotonic_ns()
        self.respond({"indexed": len(INDEX)})
        TASKS.put([document, received])

    def respond(self, value: object) -> None:
        body = json.dumps(value).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


server = HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Index)
threading.Thread(target=work, daemon=True).start()
server.serve_forever()
