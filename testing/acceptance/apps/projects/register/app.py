"""Adds the number in the file `price` to a total for each POST, and tells the total on GET.

With an argument, it is a Durable app with its data in that directory. Otherwise its state is in
memory, and the snapshots of replica 0 lack one payment, which no response shows.
"""

import json
import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

PRICE = int(Path("price").read_text())
FILE = Path(sys.argv[1], "state.json") if sys.argv[1:] else None
STATE = json.loads(FILE.read_text()) if FILE and FILE.exists() else {"ordinal": 0, "total": 0}


class Register(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path == "/applied":
            self.respond({"ordinal": STATE["ordinal"]})
        elif self.path == "/snapshot":
            lost = PRICE if os.environ["BYZANTINE_REPLICA"] == "0" else 0
            self.respond(STATE["total"] - lost)
        else:
            self.add(0)

    def do_POST(self) -> None:
        self.body()
        self.add(PRICE)

    def do_PUT(self) -> None:
        STATE["total"] = json.loads(self.body())
        self.respond(None)

    def add(self, amount: int) -> None:
        ordinal = int(self.headers.get("byzantine-ordinal", "0"))
        if not FILE:
            STATE["total"] += amount
        elif ordinal > STATE["ordinal"]:
            STATE.update(ordinal=ordinal, total=STATE["total"] + amount)
            FILE.with_suffix(".new").write_text(json.dumps(STATE))
            FILE.with_suffix(".new").replace(FILE)
        self.respond(STATE["total"])

    def body(self) -> bytes:
        return self.rfile.read(int(self.headers["content-length"]))

    def respond(self, value: object) -> None:
        body = json.dumps(value).encode()
        self.wfile.write(b"HTTP/1.0 200 OK\r\ncontent-length: %d\r\n\r\n%s" % (len(body), body))


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Register).serve_forever()
