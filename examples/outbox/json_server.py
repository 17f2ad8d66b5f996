"""A small HTTP server for JSON on loopback, shared by the shop and the mock payment provider."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl

MAX_BODY_BYTES = 1024
IDLE_SECONDS = 30

Document = dict[str, Any]
Response = tuple[int, Document]


class Refusal(Exception):
    """Becomes an error response. The message gives the cause and the next step."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


@dataclass(frozen=True)
class Request:
    method: str
    path: str
    query: dict[str, str]
    headers: Message
    body: bytes

    def document(self) -> Document:
        try:
            document = json.loads(self.body)
        except (ValueError, RecursionError):
            document = None
        if not isinstance(document, dict):
            raise Refusal(400, "the body is not a JSON object; send one")
        return document


def json_server(port: int, respond: Callable[[Request], Response]) -> ThreadingHTTPServer:
    """Binds the port. Each connection carries one request, on a thread of its own."""

    class Handler(BaseHTTPRequestHandler):
        timeout = IDLE_SECONDS

        def do_GET(self) -> None:
            try:
                status, document = respond(self.read_request())
            except Refusal as refusal:
                status, document = refusal.status, {"error": str(refusal)}
            body = json.dumps(document).encode() + b"\n"
            try:
                self.send_response(status)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)
            except ConnectionError:
                pass  # The client has gone. What it asked for is done all the same.

        do_POST = do_GET

        def read_request(self) -> Request:
            length = natural(self.headers.get("Content-Length", "0"), "Content-Length")
            if length > MAX_BODY_BYTES:
                # Closing a connection with unread bytes resets it, and the response is lost.
                while length and (skipped := self.rfile.read(min(length, MAX_BODY_BYTES))):
                    length -= len(skipped)
                raise Refusal(413, f"the body is too long; send at most {MAX_BODY_BYTES} bytes")
            path, _, query = self.path.partition("?")
            body = self.rfile.read(length)
            return Request(self.command, path, dict(parse_qsl(query)), self.headers, body)

        def log_message(self, format: str, *arguments: object) -> None:
            pass

    class Server(ThreadingHTTPServer):
        request_queue_size = 64

    return Server(("127.0.0.1", port), Handler)


def natural(text: str, name: str) -> int:
    if not (text.isascii() and text.isdigit() and len(text) <= 18):
        raise Refusal(400, f"`{name}` is not a number; send up to 18 decimal digits")
    return int(text)
