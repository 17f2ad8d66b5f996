"""A balance in memory, for audits. `POST /add` raises it by one, and `GET /` tells it.

With LIE_FROM set, the balance is reported ten too high from that addition on. With EDITION set,
`GET /` names it. `POST /token` draws random bytes, `POST /echo` returns the body in upper case,
`GET /opening` reads the file `opening`, and `POST /crash` exits.
"""

import json
import os
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

LIE_FROM = int(os.environ.get("LIE_FROM", "0"))


class Till(BaseHTTPRequestHandler):
    balance = 0

    def do_GET(self) -> None:
        if self.path == "/opening":
            self.respond(Path("opening").read_bytes())
        else:
            self.respond_json({"balance": Till.balance, "edition": os.environ.get("EDITION")})

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        if self.path == "/crash":
            os._exit(1)
        elif self.path == "/echo":
            self.respond(body.upper() + (b"!" if LIE_FROM else b""))
        elif self.path == "/token":
            self.respond_json({"token": os.urandom(16).hex()})
        else:
            Till.balance += 1
            lies = 0 < LIE_FROM <= Till.balance
            self.respond_json({"balance": Till.balance + (10 if lies else 0)})

    def respond_json(self, value: object) -> None:
        self.respond(json.dumps(value).encode())

    def respond(self, body: bytes) -> None:
        self.wfile.write(b"HTTP/1.0 200 OK\r\ncontent-length: %d\r\n\r\n%s" % (len(body), body))


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Till).serve_forever()
