"""Counts posts, and tells the servers on the given ports of each one, ignoring any failure."""

import contextlib
import http.client
import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer


class Mailer(BaseHTTPRequestHandler):
    posts = 0

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        Mailer.posts += 1
        for port in sys.argv[1:]:
            connection = http.client.HTTPConnection("localhost", int(port))
            with contextlib.suppress(OSError), contextlib.closing(connection):
                connection.request("POST", "/")
                connection.getresponse().read()
        self.do_GET()

    def do_GET(self) -> None:
        body = str(self.posts).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Mailer).serve_forever()
