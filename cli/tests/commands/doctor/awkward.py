"""An app that well-behaved requests show nothing wrong with. Its argument names a further flaw."""

import os
import signal
import subprocess
import sys
import threading
import time
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

FLAW = sys.argv[1]
REPLICA = os.environ["BYZANTINE_REPLICA"]
NOTES = Path("notes")
STARTED = time.time()
calls: Counter[str] = Counter()
times = {"login": 0.0, "last": 0.0}
identifiers: list[str] = []
loaded = threading.Event()


def identifier() -> str:
    """Like Node's randomUUID, it draws many at once."""
    if not identifiers:
        identifiers.extend(os.urandom(8).hex() for _ in range(128))
    return identifiers.pop()


def load() -> None:
    """Another program's sleep has its real length, unlike a timer."""
    subprocess.run(["sleep", "0.5"])
    loaded.set()


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        calls[self.path] += 1
        if FLAW == "malformed" and body == b'{"':
            self.respond(400, f"parser {REPLICA}")
        elif self.path == "/notes":
            note = identifier()
            with NOTES.open("a") as file:
                file.write(note + "\n")
            if FLAW == "load" and calls[self.path] > 8:
                Path("merged").write_text(str(time.process_time_ns()))
            self.respond(201, f"{note} {calls[self.path] if FLAW == 'counting' else ''}")
        elif self.path in ("/search", "/token"):
            self.respond(200, REPLICA if calls[self.path] == 2 else "found")
        elif self.path == "/form":
            status = 200 if Path("form").exists() else 302
            Path("form").write_text("accepted")
            Path("form.log").write_text(REPLICA)
            self.respond(status, "")
        elif self.path == "/logout":
            times["login"] = 0.0
            self.respond(200, "bye")
        elif self.path == "/session":
            if not Path("session").exists():
                Path("session").write_text("open")
            self.respond(200, "welcome")
        elif self.path == "/login":
            times["login"] = time.time()
            self.respond(200, "welcome")
        else:
            self.respond(403 if time.time() > times["login"] + 30 else 200, "")

    def do_GET(self) -> None:
        calls[self.path] += 1
        if self.path == "/notes":
            self.respond(200, NOTES.read_text())
        elif self.path == "/account":
            self.respond(200, "hello" if times["login"] else "please log in")
        elif self.path == "/balance":
            is_valid = time.time() < Path("session").stat().st_mtime + 30
            self.respond(*((200, str(calls["/write"])) if is_valid else (401, "")))
        elif self.path == "/random":
            self.respond(200, identifier())
        elif self.path == "/visits":
            self.respond(200, str(calls["/visit"]))
        elif self.path == "/hits":
            self.respond(200, str(calls[self.path]))
        elif self.path == "/served":
            self.respond(200, f"{sum(calls.values())} requests")
        elif self.path == "/uptime":
            self.respond(200, "up" + " a second" * int(time.time() - STARTED))
        elif self.path.startswith("/issued/"):
            self.respond(200 if 0 <= time.time() - int(self.path[8:]) < 43200 else 401, "")
        elif self.path == "/processor":
            self.respond(200, str(time.process_time_ns()))
        elif self.path == "/hang":
            threading.Event().wait()
        elif self.path == "/byz-doctor-missing":
            self.respond(404, REPLICA if FLAW == "missing" else "")
        else:
            now = float(self.headers["Byzantine-Time"] or "nan")
            is_close, times["last"] = now - times["last"] == 1, now
            self.respond(200, REPLICA if FLAW == "batch" and is_close else "ok")

    def do_HEAD(self) -> None:
        if FLAW == "head":
            os._exit(1)
        self.respond(200, "")

    def respond(self, status: int, text: str) -> None:
        if FLAW == "warm-up" and not loaded.is_set():
            # It is loaded some time after it was first asked, however slow the machine is.
            threading.Thread(target=load).start()
            status, text = 503, "starting"
        self.send_response(status)
        if FLAW == "request-id" and status != 404:
            routed = sum(calls.values()) - calls["/byz-doctor-missing"]
            self.send_header("request-id", str(routed))
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())


if FLAW == "compacted":
    for name in ("CURRENT", "LOCK"):
        Path(name).touch()
if FLAW == "stop":
    signal.signal(signal.SIGTERM, lambda *_: os._exit(3))
ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
