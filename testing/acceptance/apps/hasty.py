"""An app that answers `/unread` before it has read the body, and takes what is left on the connection
for the next request, as Python's standard library does. `/hit` counts, `/count` tells.
"""

import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Hasty(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    hits = 0

    def do_GET(self):
        if self.path == "/hit":
            Hasty.hits += 1
        self.answer(f"{Hasty.hits}\n")

    def do_POST(self):
        if self.path != "/unread":
            self.rfile.read(int(self.headers.get("content-length", 0)))
        self.answer("done\n")

    def answer(self, text):
        self.send_response(200)
        self.send_header("content-type", "text/plain")
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_):
        pass


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Hasty).serve_forever()
