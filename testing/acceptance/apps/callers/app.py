"""Makes the calls that `POST /CLIENT` lists, with a new client that keeps cookies.

Each line of the body is `METHOD VARIABLE TARGET`. Each line of the response is `error`, or has the
status, the length of the content, and the fields Retry-After and, for HEAD, Content-Length. Calls
to `FIRST` have the key in `KEY`. The apps beside this one do the same.
"""

import os
from collections.abc import Callable, Mapping
from email.message import Message
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.error import HTTPError
from urllib.request import HTTPCookieProcessor, Request, build_opener

import requests
import urllib3

Response = tuple[int, bytes, Mapping[str, str] | Message]
Send = Callable[[str, str, bytes | None, dict[str, str]], Response]


def with_urllib() -> Send:
    opener = build_opener(HTTPCookieProcessor())

    def send(method: str, url: str, body: bytes | None, fields: dict[str, str]) -> Response:
        try:
            response = opener.open(Request(url, body, fields, method=method))
        except HTTPError as error:
            return error.code, error.read(), error.headers
        return response.status, response.read(), response.headers

    return send


def with_requests() -> Send:
    session = requests.Session()

    def send(method: str, url: str, body: bytes | None, fields: dict[str, str]) -> Response:
        response = session.request(method, url, data=body, headers=fields)
        return response.status_code, response.content, response.headers

    return send


def with_urllib3() -> Send:
    pool = urllib3.PoolManager()

    def send(method: str, url: str, body: bytes | None, fields: dict[str, str]) -> Response:
        response = pool.request(method, url, body=body, headers=fields)
        return response.status, response.data, response.headers

    return send


CLIENTS = {"/urllib": with_urllib, "/requests": with_requests, "/urllib3": with_urllib3}


def call(send: Send, line: str) -> str:
    method, variable, target = line.split(" ")
    body = b"cents=5" if method in ("POST", "PUT", "PATCH") else None
    fields = {"Authorization": os.environ["KEY"]} if variable == "FIRST" else {}
    try:
        status, content, got = send(method, os.environ[variable] + target, body, fields)
    except (OSError, HTTPException, urllib3.exceptions.HTTPError):
        return "error\n"
    stated = got.get("content-length") if method == "HEAD" else None
    return f"{status} {len(content)} {got.get('retry-after') or '-'} {stated or '-'}\n"


class Caller(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(204)
        self.end_headers()

    def do_POST(self) -> None:
        lines = self.rfile.read(int(self.headers["content-length"])).decode().splitlines()
        send = CLIENTS[self.path]()
        body = "".join(call(send, line) for line in lines).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Caller).serve_forever()
