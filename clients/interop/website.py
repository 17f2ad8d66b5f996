"""An app whose answers tempt proxies: text to compress, an ETag, cookies, a page to cache."""

import gzip
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

TEXT = b"All work and no play makes Jack a dull boy.\n" * 100
COMMON = [("Content-Type", "text/plain"), ("ETag", '"v1"'), ("Content-Length", len(TEXT))]
FIELDS = {
    "/cached": [("Cache-Control", "public, max-age=3600")],
    "/cookies": [("Set-Cookie", "a=1"), ("Set-Cookie", "b=2"), ("Vary", "Cookie")],
    "/linked": [("X-Long", "x" * 2000), ("Link", "</next>; rel=next")],
    "/ranges": [("Accept-Ranges", "bytes")],
}


class Pages(BaseHTTPRequestHandler):
    def do_HEAD(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response_only(200)
        path, _, query = self.path.partition("?")
        for name, value in COMMON + FIELDS.get(path, []):
            self.send_header(name, value)
        if path == "/long":
            self.send_header("X-Long", "x" * int(query))
        self.end_headers()

    def do_GET(self):
        if self.path == "/compressed":
            self.send_response_only(200)
            self.send_header("Content-Encoding", "gzip")
            self.end_headers()
            with gzip.GzipFile("named.txt", "wb", fileobj=self.wfile) as body:
                body.write(TEXT)
            return
        self.do_HEAD()
        self.wfile.write(TEXT)

    do_POST = do_GET


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Pages).serve_forever()
