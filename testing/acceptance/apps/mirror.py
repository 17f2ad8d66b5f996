"""Records each request as it arrives, and responds with prepared bytes.

A request with the field `x-case: N` is written to `DIRECTORY/N.NAME` and gets the content of
`DIRECTORY/N.response`. NAME is the replica's number, or `bare`.
"""

import os
import re
import socketserver
import sys
from pathlib import Path

DIRECTORY = Path(sys.argv[1])
NAME = os.environ.get("BYZANTINE_REPLICA", "bare")


def field(head: bytes, name: bytes) -> int:
    """Returns the number in a header field, or 0."""
    found = re.search(rb"\r\n" + name + rb": (\d+)\r\n", head, re.IGNORECASE)
    return int(found[1]) if found else 0


class Mirror(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        head = b""
        while not head.endswith(b"\r\n\r\n"):
            line = self.rfile.readline()
            if not line:
                return
            head += line
        body = self.rfile.read(field(head, b"content-length"))
        case = field(head, b"x-case")
        if not case:
            self.wfile.write(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n")
            return
        partial = DIRECTORY / f"partial.{NAME}"
        partial.write_bytes(head + body)
        partial.rename(DIRECTORY / f"{case}.{NAME}")
        self.wfile.write((DIRECTORY / f"{case}.response").read_bytes())


if __name__ == "__main__":
    socketserver.TCPServer.allow_reuse_address = True
    socketserver.TCPServer(("127.0.0.1", int(os.environ["PORT"])), Mirror).serve_forever()
