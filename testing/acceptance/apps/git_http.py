"""Serves a git repository in the working directory through `git http-backend`.

While the file that the argument names exists, clones are not compressed. They then have the same
content in other bytes.
"""

import os
import subprocess
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

UNCOMPRESSED = Path(sys.argv[1])


class Backend(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        path, _, query = self.path.partition("?")
        level = 0 if path.endswith("/git-upload-pack") and UNCOMPRESSED.exists() else 9
        variables = {
            "GIT_PROJECT_ROOT": os.getcwd(),
            "GIT_HTTP_EXPORT_ALL": "1",
            "REMOTE_USER": "ann",
            "REQUEST_METHOD": self.command,
            "PATH_INFO": path,
            "QUERY_STRING": query,
            "CONTENT_TYPE": self.headers.get("content-type", ""),
        }
        output = subprocess.run(
            ["git", "-c", f"pack.compression={level}", "http-backend"],
            input=self.rfile.read(int(self.headers.get("content-length", 0))),
            env=os.environ | variables,
            stdout=subprocess.PIPE,
            check=True,
        ).stdout
        head, _, body = output.partition(b"\r\n\r\n")
        fields = dict(line.split(": ", 1) for line in head.decode().splitlines())
        self.send_response(int(fields.get("Status", "200")[:3]))
        self.send_header("content-type", fields.get("Content-Type", "text/plain"))
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        self.do_GET()

    def log_message(self, format: str, *args: object) -> None:
        pass


subprocess.run(["git", "init", "-q", "--bare", "-b", "main", "log.git"], check=True)
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Backend).serve_forever()
