"""Counts POST requests in memory, and saves the count on a timer.

On replica N the timer saves after N+1 reads, and then creates the file N in the directory that the
argument names. A POST to /time only returns the time of the saved file.
"""

import os
import signal
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

REPLICA = int(os.environ["BYZANTINE_REPLICA"])
SAVED = Path("count.txt")
COUNTS = {"GET": 0, "POST": int(SAVED.read_text()) if SAVED.exists() else 0}


def save() -> None:
    while COUNTS["GET"] <= REPLICA:
        # Another program's sleep has its real length, unlike an agreed timer.
        subprocess.run(["sleep", "0.1"])
    SAVED.write_text(str(COUNTS["POST"]))
    Path(sys.argv[1], str(REPLICA)).touch()


class Saver(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        COUNTS[self.command] += 1
        self.send_response(200)
        self.end_headers()
        self.wfile.write(str(COUNTS["POST"]).encode())

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("content-length", 0)))
        if self.path != "/time":
            return self.do_GET()
        self.send_response(200)
        self.end_headers()
        self.wfile.write(str(SAVED.stat().st_mtime_ns).encode())

    def log_message(self, format: str, *args: object) -> None:
        pass


if not SAVED.exists():
    threading.Thread(target=save, daemon=True).start()
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Saver).serve_forever()
