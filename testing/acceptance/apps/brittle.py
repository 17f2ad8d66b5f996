"""A counter that some requests break. Usage: brittle.py TYPE DATA FAULTS

/stall    Blocks all requests while the file FAULTS/locked or FAULTS/locked-REPLICA exists.
/explode  Responds, and then exits.
/store    Gets a 500 without any effect while FAULTS/full exists, unless FAULTS/spared-REPLICA does.
/heavy    Exits without any effect while FAULTS/scarce exists, unless FAULTS/spared-REPLICA does.
          While FAULTS/stuck-REPLICA exists, it never responds, and blocks all other requests.
/snapshot Gives the state on GET, and takes it on PUT.
"""

import json
import os
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

HAS_FILE = sys.argv[1] in ("Durable", "Directory")
FILE = Path(sys.argv[2], "count.json")
FAULTS = Path(sys.argv[3])
SPARED = FAULTS / f"spared-{os.environ['BYZANTINE_REPLICA']}"
LOCKS = [FAULTS / "locked", FAULTS / f"locked-{os.environ['BYZANTINE_REPLICA']}"]
STUCK = FAULTS / f"stuck-{os.environ['BYZANTINE_REPLICA']}"

state: dict[str, int] = {"count": 0, "ordinal": 0}
if HAS_FILE and FILE.exists():
    state.update(json.loads(FILE.read_text()))


class Counter(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if "byzantine-ordinal" in self.headers:
            self.call(0)
        elif self.path == "/snapshot":
            self.respond({"count": state["count"]})
        else:
            self.respond({"ordinal": state["ordinal"]})

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        self.call(1)

    def do_PUT(self) -> None:
        state.update(json.loads(self.rfile.read(int(self.headers["content-length"]))))
        self.respond(None)

    def call(self, amount: int) -> None:
        if self.path == "/heavy" and STUCK.exists():
            threading.Event().wait()
        while self.path == "/stall" and any(lock.exists() for lock in LOCKS):
            threading.Event().wait(0.1)
        if self.path == "/heavy" and (FAULTS / "scarce").exists() and not SPARED.exists():
            os._exit(1)
        if self.path == "/store" and (FAULTS / "full").exists() and not SPARED.exists():
            self.respond("full", 500)
            return
        ordinal = int(self.headers["byzantine-ordinal"])
        if ordinal != state["ordinal"]:
            state.update(count=state["count"] + amount, ordinal=ordinal)
        if HAS_FILE:
            FILE.with_suffix(".draft").write_text(json.dumps(state))
            FILE.with_suffix(".draft").replace(FILE)
        self.respond(state["count"])
        if self.path == "/explode":
            os._exit(1)

    def respond(self, document: object, status: int = 200) -> None:
        body = json.dumps(document).encode()
        self.send_response_only(status)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Counter).serve_forever()
