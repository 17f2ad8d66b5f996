"""Signs requests for a service with client signatures (§16)."""

import re
import secrets
from dataclasses import dataclass, replace

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from ._fields import values
from ._request import OwnRequest, covered_fields, quote_key
from ._text import sha256, to_base64

# How far ahead a random key expires.
LIFETIME_MS = 5 * 60 * 1000

# Fields that the signature replaces, or that have a fixed place in it.
REPLACED = ("content-digest", "signature", "signature-input")


def expiry_of(key: str) -> str:
    """The start of a key that names an expiry, or an empty string."""
    found = re.match("until-[0-9]{13}-", key)
    return found[0] if found else ""


def expiring_key(now_ms: int) -> str:
    return f"until-{now_ms + LIFETIME_MS:013}-{secrets.token_hex(16)}"


@dataclass(frozen=True)
class Signer:
    secret: Ed25519PrivateKey
    origin: str
    """That of the trusted policy, so that a retry in a later epoch has the same bytes."""

    def __post_init__(self) -> None:
        if not isinstance(self.secret, Ed25519PrivateKey):
            raise TypeError("`identity` must be an Ed25519PrivateKey of the package cryptography")

    def sign(self, request: OwnRequest, key: str) -> OwnRequest:
        """The request with a signature over every field that a gateway forwards."""
        # An expiry that differs between the caller's retries would make each of them run.
        if not expiry_of(key):
            raise ValueError(
                "the Idempotency-Key of a signed request must have the form "
                "until-<Unix time in ms>-<text>"
            )
        path, _, query = request.url.partition("?")
        given = ", ".join(values(request.headers, "content-digest"))
        digest = given or f"sha-256=:{to_base64(sha256(request.body))}:"
        headers = [field for field in request.headers if field[0].lower() not in REPLACED]
        components = {
            "@method": request.method,
            "@path": path,
            "@query": f"?{query}",
            "idempotency-key": quote_key(key),
            "content-digest": digest,
        } | covered_fields(headers)
        client = to_base64(self.secret.public_key().public_bytes_raw())
        names = " ".join(f'"{name}"' for name in components)
        parameters = f'({names});keyid="{client}";tag="{self.origin}"'
        lines = "".join(f'"{name}": {value}\n' for name, value in components.items())
        base = f'{lines}"@signature-params": {parameters}'.encode("latin-1")
        headers += [
            ("content-digest", digest),
            ("signature-input", f"byzantine={parameters}"),
            ("signature", f"byzantine=:{to_base64(self.secret.sign(base))}:"),
        ]
        # A signature cannot tell an empty query from none, so gateways refuse the former.
        url = request.url if query else path
        return replace(request, url=url, headers=headers, client=client)
