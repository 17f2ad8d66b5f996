"""An app with one path for each kind of trouble that `byz doctor` predicts.

Standard library only. The argument is a directory outside the app's own.
"""

import os
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

OUTSIDE = Path(sys.argv[1])
# Different for all instances that the doctor runs, but the same after a restart.
REPLICA = f"{os.environ['BYZANTINE_REPLICA']}-{'BYZANTINE_PAGE' in os.environ}"
FILES = {
    "/private": Path("orders.txt"),
    "/shared": OUTSIDE / "orders.txt",
    "/outside": OUTSIDE / f"orders-{REPLICA}.txt",
}
done: list[str] = []
seen: list[str] = []


def append(path: Path) -> None:
    with path.open("a") as file:
        file.write("tea\n")


def later(work: Callable[[], object]) -> None:
    """Another program's sleep has its real length, unlike a timer."""
    threading.Thread(target=lambda: (subprocess.run(["sleep", "0.25"]), work())).start()


class Troubled(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        seen.append(self.path)
        if self.path in FILES:
            append(FILES[self.path])
        elif self.path == "/later/memory":
            later(lambda: done.append("sent"))
        elif self.path == "/later/random":
            later(uuid.uuid4)
        elif self.path == "/later/file":
            later(lambda: append(Path("sent.log")))
        elif self.path == "/strict":
            names = ["Host", "X-Forwarded-Proto", "Content-Length", "X-Token"]
            sent = [self.headers[name] for name in names]
            if sent != ["127.0.0.1:15080", "http", "0", "open"] or set(seen) != {"/strict"}:
                return self.respond(422, f"{sent} {seen}")
        elif self.path == "/secure":
            site = f"{self.headers['X-Forwarded-Proto']}://{self.headers['Host']}"
            if site != "https://shop.example":
                return self.respond(422, site)
        return self.respond(201, "accepted")

    def do_GET(self) -> None:
        seen.append(self.path)
        host = self.headers["Host"]
        if self.path in FILES:
            self.respond(200, FILES[self.path].read_text())
        elif self.path == "/done":
            self.respond(200, str(len(done)))
        elif self.path == "/seen":
            self.respond(200, str(len(seen)))
        elif self.path == "/named-host" and host != "shop.example":
            self.respond(400, f"Invalid HTTP_HOST header: '{host}' at {time.monotonic()}")
        elif self.path == "/silent-host" and host != "localhost":
            self.respond(403, "Forbidden")
        elif self.path == "/bad":
            self.respond(400, f"http://{host}/bad needs a parameter")
        elif self.path == "/large":
            self.respond(200, "x" * (2 << 20))
        elif self.path == "/events":
            self.stream()
        elif self.path == "/drop":
            self.close_connection = True
        elif self.path == "/hang":
            threading.Event().wait()
        else:
            self.respond(200, "ok")

    def stream(self) -> None:
        self.send_response(200)
        self.send_header("content-type", "text/event-stream; charset=utf-8")
        self.end_headers()
        while True:
            self.wfile.write(b"data: tick\n\n")
            time.sleep(0.1)

    def respond(self, status: int, text: str) -> None:
        self.send_response(status)
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Troubled).serve_forever()
