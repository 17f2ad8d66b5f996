"""A counter with the habit that its argument names. A POST adds 10, and any request returns it."""

import os
import queue
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

HABIT, SAVED = sys.argv[1], Path("count")
state = {"count": int(SAVED.read_text()) if SAVED.exists() else 0, "is_warm": HABIT != "warm-up"}
unsaved: queue.Queue[int] = queue.Queue()


def beside(work: Callable[[], None]) -> None:
    threading.Thread(target=work, daemon=True).start()


def save_slowly() -> None:
    while True:
        count = unsaved.get()
        time.sleep(0.1)
        while HABIT == "delay" and not unsaved.empty():
            count = unsaved.get()
        SAVED.write_text(str(count))


def warm_up() -> None:
    for tick in range(sys.maxsize):
        time.sleep(0.02)
        state["count"] += 1
        state["is_warm"] = tick >= 15


def supervise(server: HTTPServer) -> None:
    """Replaces a worker that has been silent for a second, as gunicorn does."""
    beats, heart = socket.socketpair()
    beats.setblocking(False)
    while worker := os.fork():
        last = time.monotonic()
        while time.monotonic() - last < 1:
            time.sleep(0.3)
            try:
                last = float(beats.recv(1 << 20).split()[-1])
            except BlockingIOError:
                continue
        os.kill(worker, signal.SIGKILL)
    server.timeout = 0.5
    while True:
        heart.send(f" {time.monotonic()}".encode())
        server.handle_request()


class Counter(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200 if state["is_warm"] else 503)
        self.end_headers()
        self.wfile.write(str(state["count"]).encode())

    def do_POST(self) -> None:
        for _ in range(10):
            state["count"] += 1
            unsaved.put(state["count"])
        self.do_GET()


server = HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Counter)
if HABIT == "supervisor":
    supervise(server)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
beside(warm_up if HABIT == "warm-up" else save_slowly)
beside(server.serve_forever)
signal.sigwait([signal.SIGTERM])
server.shutdown()
