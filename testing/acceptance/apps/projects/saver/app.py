"""Counts POSTs in memory, and saves the count only on SIGTERM.

While the directory FAULTS holds the file `full`, the save fails, and the attempt is noted in
`failures-REPLICA`. Each response has a random number, which depends on the app's last start.
"""

import os
import random
import signal
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from types import FrameType

FAULTS = Path(os.environ["FAULTS"])
REPLICA = os.environ.get("BYZANTINE_REPLICA", "")
SAVED = Path("count")
STATE = {"count": int(SAVED.read_text()) if SAVED.exists() else 0}


class Counter(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = str(STATE["count"]).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.send_header("dice", str(random.random()))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        STATE["count"] += 1
        self.do_GET()

    def log_message(self, format: str, *args: object) -> None:
        pass


def shut_down(number: int, frame: FrameType | None) -> None:
    if (FAULTS / "full").exists():
        with (FAULTS / f"failures-{REPLICA}").open("a") as failures:
            failures.write("x")
        os._exit(1)
    SAVED.write_text(str(STATE["count"]))
    os._exit(0)


signal.signal(signal.SIGTERM, shut_down)
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Counter).serve_forever()
