#!/usr/bin/env python3
"""A list of notes, with pages that differ between replicas. Usage: sides.py DATA FAULTS

SIDES has one letter for each replica, so the client decides which replicas differ.

POST /note           Adds the body as a note, and responds with the number of notes.
GET /notes           Lists them.
GET /show/SIDES      Shows this replica's letter. A POST also adds its body as a note.
POST /store/SIDES    Stores the letter, and shows it.
POST /hide/SIDES     Only stores it.
GET /stored          Shows the stored letters.

The file NAME-I in the directory FAULTS turns a fault on for replica I.

fail     The next write gets a 500, and changes nothing.
refuse   POST /guarded, which is otherwise like /note, gets a 403.
upper    Letters are shown in upper case.
hold     The app does not finish starting.
lag      A GET waits.
"""

import json
import os
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

FILE = Path(sys.argv[1], "state.json")
REPLICA = int(os.environ["BYZANTINE_REPLICA"])


def fault(name: str) -> Path:
    return Path(sys.argv[2], f"{name}-{REPLICA}")


def wait_during(name: str) -> None:
    while fault(name).exists():
        time.sleep(0.05)


def load() -> dict[str, list[str]]:
    state: dict[str, list[str]] = {"notes": [], "stored": []}
    return json.loads(FILE.read_text()) if FILE.exists() else state


def append(name: str, value: str) -> int:
    state = load()
    state[name].append(value)
    draft = FILE.with_suffix(".draft")
    draft.write_text(json.dumps(state))
    draft.replace(FILE)
    return len(state[name])


class Sides(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        wait_during("lag")
        self.respond(self.side() if self.path.startswith("/show/") else load().get(self.path[1:]))

    def do_POST(self) -> None:
        note = json.loads(self.rfile.read(int(self.headers["content-length"])))
        page = self.path.split("/")[1]
        if fault("fail").exists():
            fault("fail").unlink()
            self.respond("the database is locked", 500)
        elif page == "guarded" and fault("refuse").exists():
            self.respond("the token has expired", 403)
        elif page in ("store", "hide"):
            append("stored", self.side())
            self.respond(self.side() if page == "store" else "stored")
        else:
            count = append("notes", note)
            self.respond(self.side() if page == "show" else count)

    def side(self) -> str:
        letter = self.path.split("/")[2][REPLICA]
        return letter.upper() if fault("upper").exists() else letter

    def respond(self, document: object, status: int = 200) -> None:
        body = json.dumps(document).encode()
        self.send_response_only(status)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


wait_during("hold")
ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Sides).serve_forever()
