"""Stores the time of a timer's runs, and what its outcalls get. A POST to /pay makes one too."""

import os
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.error import HTTPError
from urllib.request import urlopen

runs: list[tuple[float, int | None]] = []


def pay() -> int:
    try:
        return urlopen(f"{os.environ['PAYMENTS_URL']}/charges", b"{}").status
    except HTTPError as error:
        return error.code


def job() -> None:
    while True:
        time.sleep(0.02)
        runs.append((time.time(), pay() if len(runs) % 10 == 0 else None))


class Payer(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = f"{pay()} {runs}".encode()
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body)


threading.Thread(target=job, daemon=True).start()
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Payer).serve_forever()
