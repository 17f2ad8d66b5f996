#!/usr/bin/env python3
"""A counter with snapshots. Usage: fallible.py Memory|Durable DATA FAULTS

A file in the directory FAULTS turns a fault on: NAME on every replica, or NAME-I on replica I.

refuse   PUT /snapshot gets a 503.
unequal  Snapshots differ between replicas, and responses have a digest of the state.
opaque   Snapshots differ between replicas, and responses have no digest.
forge    Snapshots have a wrong count.

GET /odd/I gets another response on replica I.
"""

import base64
import hashlib
import json
import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

DURABLE = sys.argv[1] == "Durable"
FILE = Path(sys.argv[2], "counter.json")
REPLICA = os.environ["BYZANTINE_REPLICA"]

state: dict[str, int] = {"count": 0, "ordinal": 0}
if FILE.exists():
    state.update(json.loads(FILE.read_text()))


def has(fault: str) -> bool:
    return any(Path(sys.argv[3], name).exists() for name in (fault, f"{fault}-{REPLICA}"))


def commit(count: int, ordinal: int) -> None:
    state.update(count=count, ordinal=ordinal)
    if DURABLE:
        draft = FILE.with_suffix(".draft")
        draft.write_text(json.dumps(state))
        draft.replace(FILE)


class Counter(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        if "byzantine-ordinal" in self.headers:
            self.call(0)
        elif self.path == "/snapshot":
            count = -1 if has("forge") else state["count"]
            differs = has("unequal") or has("opaque")
            self.respond({**state, "count": count, "by": differs and REPLICA})
        else:
            self.respond({"ordinal": state["ordinal"]})

    def do_POST(self) -> None:
        self.body()
        self.call(1)

    def do_PUT(self) -> None:
        snapshot = json.loads(self.body())
        if has("refuse"):
            self.respond("busy", 503)
        else:
            commit(snapshot["count"], snapshot["ordinal"])
            self.respond("loaded")

    def call(self, amount: int) -> None:
        ordinal = int(self.headers["byzantine-ordinal"])
        if ordinal > state["ordinal"]:
            commit(state["count"] + amount, ordinal)
        self.respond("odd" if self.path == f"/odd/{REPLICA}" else state["count"])

    def body(self) -> bytes:
        return self.rfile.read(int(self.headers["content-length"]))

    def respond(self, document: object, status: int = 200) -> None:
        body = json.dumps(document).encode()
        self.send_response_only(status)
        if has("unequal"):
            digest = base64.b64encode(hashlib.sha256(b"%d" % state["count"]).digest())
            self.send_header("byzantine-state", f"sha-256=:{digest.decode()}:")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Counter).serve_forever()
