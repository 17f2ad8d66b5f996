"""The app with `threading.Timer`."""

import threading
import time
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import jobs


def later(seconds: float, work: Callable[[], None]) -> None:
    timer = threading.Timer(seconds, work)
    timer.daemon = True
    timer.start()


def repeat() -> None:
    jobs.job()
    later(jobs.PERIOD, repeat)


def spin() -> None:
    while True:
        pass


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("content-length", 0)))
        path, _, argument = self.path[1:].partition("/")
        if path == "sleep":
            time.sleep(int(argument) / 1000)
        body = jobs.answer(path, argument, later, spin).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET

    def log_message(self, format: str, *args: object) -> None:
        pass


later(jobs.PERIOD, repeat)
ThreadingHTTPServer(jobs.ADDRESS, Handler).serve_forever()
