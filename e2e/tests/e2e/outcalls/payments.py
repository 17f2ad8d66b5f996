"""Both ends of an outcall. With PAYMENTS_URL, a POST is passed on to it. Without, a POST is counted
and gets its number, if it has the right key. A GET lists the responses so far."""

import json
import os
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.error import HTTPError
from urllib.request import Request, urlopen

UPSTREAM = os.environ.get("PAYMENTS_URL")
responses: list[object] = []


def pay(body: bytes) -> object:
    request = Request(f"{UPSTREAM}/pay", body, {"Authorization": "placeholder"})
    try:
        return json.load(urlopen(request))
    except HTTPError as error:
        return f"status {error.code}"


class Payments(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.respond(responses)

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        if UPSTREAM:
            responses.append(pay(body))
        elif self.headers["authorization"] == os.environ["KEY"]:
            responses.append(len(responses) + 1)
        else:
            responses.append("wrong key")
        self.respond(responses[-1])

    def respond(self, document: object) -> None:
        body = json.dumps(document).encode()
        self.send_response_only(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


HTTPServer(("0.0.0.0", 8080), Payments).serve_forever()
