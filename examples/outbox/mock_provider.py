"""A payment provider on loopback that honors idempotency keys. It keeps everything in memory."""

import argparse
import sys
import time
from contextlib import suppress
from dataclasses import dataclass
from threading import Lock

from json_server import Document, Refusal, Request, Response, json_server

KEY_RETENTION_SECONDS = 24 * 60 * 60
MAX_ENTRIES = 100_000
CREDIT_LIMIT_CENTS = 100_000


@dataclass(frozen=True)
class Remembered:
    request: Document
    response: Response
    time: float


class MockProvider:
    def __init__(self) -> None:
        self.charges: list[Document] = []
        self.retention: float = KEY_RETENTION_SECONDS
        self._keys: dict[str, Remembered] = {}
        self._lock = Lock()

    def respond(self, request: Request) -> Response:
        with self._lock:
            match request.method, request.path:
                case "GET", "/charges":
                    return 200, {"charges": list(self.charges)}
                case "POST", "/charges":
                    return self._once(request.headers.get("Idempotency-Key"), request.document())
        raise Refusal(404, "there is no such route; use GET or POST /charges")

    def _once(self, key: str | None, charge: Document) -> Response:
        if not key or len(key) > 255:
            raise Refusal(400, "`Idempotency-Key` is invalid; send 1 to 255 characters")
        first = self._keys.get(key)
        if first is None or time.monotonic() - first.time >= self.retention:
            first = self._keys[key] = Remembered(charge, self._charge(charge), time.monotonic())
        if first.request != charge:
            raise Refusal(422, "this key was used for another charge; send the first one again")
        return first.response

    def _charge(self, charge: Document) -> Response:
        if type(charge.get("cents")) is not int or charge["cents"] <= 0:
            raise Refusal(400, "`cents` is invalid; send a positive integer")
        if max(len(self._keys), len(self.charges)) >= MAX_ENTRIES:
            raise Refusal(507, f"the mock is full at {MAX_ENTRIES} keys or charges; restart it")
        if charge["cents"] > CREDIT_LIMIT_CENTS:
            return 402, {"error": "the amount exceeds the credit limit"}
        self.charges.append({**charge, "reference": f"ch_{len(self.charges) + 1}"})
        return 201, self.charges[-1]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=15200, help="default: %(default)s")
    try:
        server = json_server(parser.parse_args().port, MockProvider().respond)
    except (OSError, OverflowError) as error:
        sys.exit(f"error: {error}; choose another --port")
    with suppress(KeyboardInterrupt):
        server.serve_forever()


if __name__ == "__main__":
    main()
