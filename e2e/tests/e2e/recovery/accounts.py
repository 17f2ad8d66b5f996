"""Accounts in SQLite. A guest needs an invitation, which is a file outside the state."""

import json
import os
import signal
import sqlite3
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

INVITATION = Path("/byzantine/invitation")

database = sqlite3.connect("/data/accounts.db", isolation_level=None)
database.execute("create table if not exists accounts (owner)")


class Handler(BaseHTTPRequestHandler):
    def reply(self, status: int, document: object) -> None:
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        self.reply(200, [owner for (owner,) in database.execute("select owner from accounts")])

    def do_POST(self) -> None:
        owner = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["owner"]
        if owner.startswith("guest") and not INVITATION.exists():
            self.reply(403, "the invitation has expired")
            return
        database.execute("insert into accounts values (?)", (owner,))
        self.reply(201, owner)


signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
