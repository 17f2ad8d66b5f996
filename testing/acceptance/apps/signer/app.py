"""Makes keys at its start, and answers each POST in a new thread with two randomized signatures."""

import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa

RSA_KEY = rsa.generate_private_key(65537, 2048)
CURVE_KEY = ec.generate_private_key(ec.SECP256R1())
SALTED = padding.PSS(padding.MGF1(hashes.SHA256()), padding.PSS.MAX_LENGTH)


class Signer(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        text = self.rfile.read(int(self.headers.get("content-length", 0)))
        salted = RSA_KEY.sign(text, SALTED, hashes.SHA256())
        curved = CURVE_KEY.sign(text, ec.ECDSA(hashes.SHA256()))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"{salted.hex()} {curved.hex()}".encode())

    def log_message(self, format: str, *args: object) -> None:
        pass


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Signer).serve_forever()
