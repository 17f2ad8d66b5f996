"""Responds with what it has received, and redirects `/folder` to an absolute URL."""

import json
import os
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

    def do_GET(self) -> None:
        global requests
        requests += 1
        site = f"{self.headers['X-Forwarded-Proto']}://{self.headers['Host']}"
        if self.path == "/folder":
            self.reply(307, "", {"Location": f"{site}/folder/"})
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
