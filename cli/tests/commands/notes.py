"""An app with notes in a file, and with several kinds of state that only its process holds."""

import json
import os
import random
import secrets
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

NOTES = Path("notes")
TOKEN = secrets.token_hex(16)
memory = {"draft": "none"}
lines: list[str] = []


def append(path: Path, line: str) -> None:
    with path.open("a") as file:
        file.write(line + "\n")


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if self.path == "/index":
            self.respond(self.create_index(), "")
            return
        if self.path == "/notes":
            append(NOTES, body.hex())
        elif self.path == "/random-notes":
            append(NOTES, str(random.random()))
        elif self.path == "/lines":
            lines.append(str(random.random()))
        elif self.path == "/draft":
            memory["draft"] = "saved"
        self.respond(200, TOKEN if self.path == "/login" else "ok")

    def create_index(self) -> int:
        if Path("index").exists():
            return 409
        if self.headers["Authorization"] != TOKEN:
            return 401
        Path("index").touch()
        return 201

    def do_GET(self) -> None:
        if self.path == "/private" and self.headers["Authorization"] != TOKEN:
            self.respond(401, "log in")
        elif self.path == "/notes":
            self.respond(200, json.dumps(NOTES.read_text().split()))
        elif self.path == "/hang":
            threading.Event().wait()
        elif self.path == "/clock":
            self.respond(200, f"{time.time()} {self.headers['Byzantine-Time']}")
        elif self.path == "/lines":
            self.respond(200, " ".join(["lines:", *lines]))
        else:
            self.respond(200, memory.get(self.path[1:], "ok"))

    def respond(self, status: int, text: str) -> None:
        if "LOG" in os.environ:
            append(Path("app.log"), os.environ["BYZANTINE_REPLICA"])
        self.send_response(status)
        self.send_header("content-length", str(len(text)))
        if "LOG" in os.environ:
            self.send_header("x-replica", os.environ["BYZANTINE_REPLICA"])
        self.end_headers()
        self.wfile.write(text.encode())


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
