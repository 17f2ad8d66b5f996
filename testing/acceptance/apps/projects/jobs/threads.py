"""The app with `threading.Timer`."""

import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import jobs


def later(seconds, work):
    timer = threading.Timer(seconds, work)
    timer.daemon = True
    timer.start()


def repeat():
    jobs.job()
    later(jobs.PERIOD, repeat)


def spin():
    while True:
        pass


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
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

    def log_message(self, *_):
        pass


later(jobs.PERIOD, repeat)
ThreadingHTTPServer(jobs.ADDRESS, Handler).serve_forever()
