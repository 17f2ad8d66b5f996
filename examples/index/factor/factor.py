"""An app for providers to run: `GET /91` returns the prime factors, `[7, 13]`."""

import json
import os
import re
from http.server import BaseHTTPRequestHandler, HTTPServer

MAX_DIGITS = 12


def factors(number: int) -> list[int]:
    found, divisor = [], 2
    while divisor * divisor <= number:
        if number % divisor == 0:
            found.append(divisor)
            number //= divisor
        else:
            divisor += 1
    return [*found, number] if number > 1 else found


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if number := re.fullmatch(rf"/([1-9][0-9]{{0,{MAX_DIGITS - 1}}})", self.path):
            self.respond(200, factors(int(number[1])))
        else:
            self.respond(404, f"ask for a positive number of at most {MAX_DIGITS} digits, as /91")

    def respond(self, status: int, value: object) -> None:
        """Sends no Server header: an auditor with another Python must get the same response."""
        body = f"{json.dumps(value)}\n".encode()
        self.send_response_only(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
