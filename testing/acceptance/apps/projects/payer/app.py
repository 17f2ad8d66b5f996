"""Calls an upstream for each POST, and stores the results in a file. GET lists them all.

The fields of a POST, all optional:
  calls    how many outcalls to make [1]
  note     a text to send
  padding  how many bytes the upstream should add to its response
  timeout  the client's timeout for the first outcall, in seconds
  pause    how many seconds to sleep after a failed outcall
  abandon  if true, a failed outcall keeps its connection open
  reverse  a file; if it exists, the outcalls are made last to first
  stray    a file; if it exists, a further outcall comes first, and its result is ignored
  forget   if true, nothing is stored
  differ   the replicas that ask for other bytes
  poison   a file; if it exists, the app crashes after its outcalls

Like many apps, it has a default URL for the upstream, which is its first argument.
"""

import http.client
import json
import os
import socket
import struct
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

URL = os.environ.get("PAYMENTS_URL", sys.argv[1])
RESULTS = Path("results.json")
ABANDONED: list[object] = []


def stored() -> list[object]:
    return json.loads(RESULTS.read_text()) if RESULTS.exists() else []


def charge(order: dict[str, Any], number: int, timeout: float | None) -> dict[str, object]:
    body = {"number": number, "note": order.get("note"), "padding": order.get("padding", 0)}
    if (replica := int(os.environ["BYZANTINE_REPLICA"])) in order.get("differ", []):
        body["replica"] = replica
    address = URL.removeprefix("http://")
    connection = http.client.HTTPConnection(address)
    try:
        connection.connect()
        # Unlike Python's own timeout, the kernel's expires during an outcall.
        limit = struct.pack("qq", *divmod(round((timeout or 0) * 1e6), 1_000_000))
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, limit)
        headers = {"Authorization": "Bearer placeholder"}
        connection.request("POST", "/charges", json.dumps(body), headers)
        response = connection.getresponse()
        return {"status": response.status, "body": response.read().decode()}
    except (OSError, http.client.HTTPException) as error:
        if order.get("abandon") and connection.sock:
            ABANDONED.append(connection.sock.dup())
        connection.close()
        time.sleep(order.get("pause", 0))
        return {"error": type(error).__name__}
    finally:
        connection.close()


class Payer(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        order = json.loads(self.rfile.read(int(self.headers["content-length"])))
        earlier = stored()
        numbers = range(order.get("calls", 1))
        if os.path.exists(order.get("stray", "")):
            charge(order, -1, None)
        made = {
            it: charge(order, len(earlier) + it, None if it else order.get("timeout"))
            for it in sorted(numbers, reverse=os.path.exists(order.get("reverse", "")))
        }
        results = [made[it] for it in numbers]
        if os.path.exists(order.get("poison", "")):
            os._exit(1)
        if not order.get("forget"):
            RESULTS.with_suffix(".new").write_text(json.dumps([*earlier, *results]))
            RESULTS.with_suffix(".new").replace(RESULTS)
        self.respond(results)

    def do_GET(self) -> None:
        self.respond(stored())

    def respond(self, document: object) -> None:
        body = json.dumps(document).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Payer).serve_forever()
