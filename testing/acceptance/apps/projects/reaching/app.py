"""Lists the library version of each POST, in the file `entries`. A GET gives the list.

A body `{"port": N}` makes it connect to that port too, and `{"path": P}` append to that file.
"""

import contextlib
import json
import os
import socket
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

ENTRIES = Path("entries")
VERSION_IN_PAGE = slice(320, 328)


def library() -> int:
    page = Path(os.environ["BYZANTINE_PAGE"]).read_bytes()
    return int.from_bytes(page[VERSION_IN_PAGE], sys.byteorder)


def entries() -> list[int]:
    return json.loads(ENTRIES.read_text()) if ENTRIES.exists() else []


class Reaching(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        wanted = json.loads(self.rfile.read(int(self.headers["content-length"])))
        with contextlib.suppress(OSError):
            if "port" in wanted:
                socket.create_connection(("127.0.0.1", wanted["port"])).close()
            if "path" in wanted:
                with Path(wanted["path"]).open("a") as file:
                    file.write("written\n")
        ENTRIES.write_text(json.dumps([*entries(), library()]))
        self.do_GET()

    def do_GET(self) -> None:
        body = json.dumps(entries()).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Reaching).serve_forever()
