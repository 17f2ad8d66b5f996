"""A counter whose server spoils its connections without notice, as real servers do.

POST adds one, and every response has the total. The path `/status/N` chooses the status. A response
other than a 200 with a body spoils the connection: the next request on it is not executed. The
server does not exit while a connection is open.

While the file that `DROP_WHILE` names exists, `/flaky` drops its connection without any effect.
"""

import os
import signal
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

STRAY = b"HTTP/1.1 402 Payment Required\r\nContent-Length: 8\r\n\r\ndeclined"


class Server(ThreadingHTTPServer):
    daemon_threads = False
    total = 0


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    # What the next request gets in place of its response.
    spoiled: bytes | None = None

    def do_GET(self) -> None:
        is_flaky = self.path == "/flaky" and Path(os.environ["DROP_WHILE"]).exists()
        if self.spoiled is not None or is_flaky:
            self.wfile.write(self.spoiled or b"")
            self.close_connection = True
            return
        Server.total += self.command == "POST"
        status = int(self.path.removeprefix("/status/")) if "/status/" in self.path else 200
        body = str(Server.total).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        if self.path == "/folded":
            self.send_header("X-Note", "one\r\n two")
        self.end_headers()
        if self.command == "HEAD" or status in (204, 304):
            self.spoiled = STRAY
            return
        self.wfile.write(body)
        if status != 200:
            self.spoiled = b""

    def do_HEAD(self) -> None:
        self.do_GET()

    def do_POST(self) -> None:
        self.do_GET()


signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
saved = Path("total") if "SAVES" in os.environ else None
if saved and saved.exists():
    Server.total = int(saved.read_text())
try:
    with Server(("127.0.0.1", int(os.environ["PORT"])), Handler) as server:
        server.serve_forever()
finally:
    if saved:
        saved.write_text(str(Server.total))
