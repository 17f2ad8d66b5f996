"""One route for each thing that ordinary servers do and a gateway can get wrong."""

import json
import os
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

requests = 0
writes = 0


class Quirks(BaseHTTPRequestHandler):
    def log_message(self, format: str, *args: object) -> None:
        pass

    def reply(self, status: int, text: str, fields: dict[str, str] | None = None) -> None:
        self.send_response(status)
        for name, value in (fields or {}).items():
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())

    def stream(self) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream; charset=utf-8")
        self.end_headers()
        while True:
            self.wfile.write(b": ping\n\n")
            time.sleep(0.05)

    def do_GET(self) -> None:
        global requests
        requests += 1
        site = f"{self.headers['X-Forwarded-Proto']}://{self.headers['Host']}"
        if self.path == "/folder":
            self.reply(307, "", {"Location": f"{site}/folder/"})
        elif self.path == "/throw":
            raise KeyError("a bug in one route")
        elif self.path == "/exit":
            # Closes the connection long before the process ends.
            self.connection.shutdown(2)
            time.sleep(0.5)
            os._exit(1)
        elif self.path == "/die":
            os._exit(1)
        elif self.path == "/stream":
            self.stream()
        elif self.path == "/events":
            self.reply(200, "data: all\n\n", {"Content-Type": "text/event-stream"})
        elif self.path in ("/replica", "/debug-page"):
            self.reply(200 if self.path == "/replica" else 500, os.environ["BYZANTINE_REPLICA"])
        else:
            fields = {name.lower(): value for name, value in self.headers.items()}
            seen = {"site": site, "requests": requests, "writes": writes, "fields": fields}
            self.reply(200, json.dumps(seen))

    def do_POST(self) -> None:
        global writes
        self.rfile.read(int(self.headers["Content-Length"]))
        writes += 1
        self.do_GET()


if __name__ == "__main__":
    HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Quirks).serve_forever()
