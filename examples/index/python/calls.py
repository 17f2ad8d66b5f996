"""Verified calls to indexes and providers. A valid proof does not make their responses true."""

import argparse
import re
import ssl
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from console import UsageError
from pins import Pin
from text_file import read_text

try:
    import httpx
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    import byzantine
except ModuleNotFoundError as missing:
    raise SystemExit(f"error: {missing}; run `pip install ./clients/python`") from None

MAX_GATEWAYS = 32
MAX_COMPLAINTS = 64
MAX_TIMEOUT = 3600
MAX_EPOCHS = 1000
MAX_BODY_BYTES = 256 << 10


class Failure(Exception):
    """An index or a provider did not do its part."""


@dataclass(frozen=True)
class Offer:
    """A provider, as an index describes it."""

    id: str
    policy: byzantine.Policy
    gateways: list[str]


@dataclass(frozen=True)
class Certified:
    """A provider's response, and what an auditor needs to find it in the provider's log."""

    status: int
    body: bytes
    checkpoint: str
    epochs: str


class Index:
    def __init__(self, pin: Pin, timeout: float, identity: Ed25519PrivateKey | None = None) -> None:
        self.name, self._timeout = pin.name, timeout
        try:
            policy = byzantine.Policy.read(pin.policy)
            self._client = _connect(pin.gateways, policy, timeout, identity)
        except (OSError, ValueError, httpx.InvalidURL, byzantine.VerificationError) as error:
            remedy = "check its `policy` and `gateways`"
            raise UsageError(f"index {pin.name!r}: {error}; {remedy}") from None

    def close(self) -> None:
        self._client.close()

    def best(self, app: str) -> Offer:
        with _blaming("the index"):
            return parse_offer(_json(self._client.get(f"/providers?app={app}&limit=1")))

    def complain(self, provider: str, response: Certified) -> None:
        with _blaming("the index"):
            if response.epochs:
                _json(self._client.post(f"/providers/{provider}/epochs", content=response.epochs))
            target = f"/providers/{provider}/complaints"
            _json(self._client.post(target, content=response.checkpoint))

    def complaints(self, provider: str, gateways: Sequence[str]) -> dict[str, str]:
        """The checkpoints that wait for an audit, by their ids.

        A recovery may have lost some, so the index first gets the record of one that it awaits.
        """
        with _blaming("the index"):
            remaining = iter(gateways)
            while (response := self._client.get(f"/providers/{provider}")).status_code != 404:
                record = _json(response)
                if not (isinstance(record, dict) and record.get("awaitedRecoveries")):
                    return parse_complaints(record)
                if (gateway := next(remaining, None)) is None:
                    awaited = f"{record['awaitedRecoveries']!s:.340}"
                    raise Failure(
                        f"it awaits the recoveries {awaited}, and no gateway has their records; "
                        "if a digest is wrong, its administrator can replace the list with a new "
                        f"PUT /providers/{provider}/recoveries"
                    )
                # The index verifies them. If it refuses, it still awaits the record.
                if proofs := fetch_epochs(gateway, self._timeout):
                    self._client.post(f"/providers/{provider}/epochs", content=proofs)
            return {}

    def report(self, report: object) -> list[str]:
        """Files a report, and returns the grounds on which the provider is now omitted."""
        with _blaming("the index"):
            match _json(self._client.post("/reports", json=report)):
                case {"provider": {"grounds": list(grounds)}}:
                    return [str(one.get("kind")) for one in grounds if isinstance(one, dict)]
            raise ValueError("its response is malformed")


def call(offer: Offer, target: str, timeout: float) -> Certified:
    with _blaming("the provider"):
        with _connect(offer.gateways, offer.policy, timeout) as client:
            response = client.get(target)
        # A proof ends with an empty line and the signed checkpoint.
        _, _, checkpoint = byzantine.receipt(response).verified.proof.partition("\n\n")
        return Certified(response.status_code, response.content, checkpoint, str(client.epochs))


def fetch_epochs(gateway: str, timeout: float) -> bytes:
    """As many of the gateway's latest proofs of epochs as an index takes. Nothing is verified."""
    proofs: list[bytes] = []
    deadline, wire = time.monotonic() + timeout, httpx.HTTPTransport(verify=_tls())
    with (
        httpx.Client(transport=wire, timeout=timeout) as client,
        suppress(httpx.HTTPError, httpx.InvalidURL, Failure),
    ):
        for epoch in range(MAX_EPOCHS):
            url = f"{gateway}/.well-known/byzantine/epoch/{epoch}"
            proofs.append(_download(client, url, deadline))
            while sum(map(len, proofs)) > MAX_BODY_BYTES:
                del proofs[0]
    return b"".join(proofs)


def _download(client: httpx.Client, url: str, deadline: float) -> bytes:
    body = b""
    with client.stream("GET", url, headers={"accept-encoding": "identity"}) as response:
        for piece in response.raise_for_status().iter_raw():
            body += piece
            if len(body) > MAX_BODY_BYTES or time.monotonic() > deadline:
                raise Failure(f"{url} is too long or too slow")
    return body


def parse_offer(listing: object) -> Offer:
    match listing:
        case {"providers": []}:
            raise ValueError("it ranks no provider of this app")
        case {"providers": [{"id": str(key), "policy": str(policy), "gateways": list(urls)}, *_]}:
            are_urls = 1 <= len(urls) <= MAX_GATEWAYS and all(isinstance(url, str) for url in urls)
            if are_urls and re.fullmatch("[0-9a-f]{64}", key):
                return Offer(key, byzantine.Policy.parse(policy), urls)
    raise ValueError("its listing is malformed")


def parse_complaints(record: object) -> dict[str, str]:
    match record:
        case {"complaints": dict(found)} if len(found) <= MAX_COMPLAINTS:
            if all(isinstance(checkpoint, str) for checkpoint in found.values()):
                return found
    raise ValueError("its complaints are malformed")


def read_identity(path: Path) -> Ed25519PrivateKey:
    with suppress(ValueError, TypeError):
        key = load_pem_private_key(read_text(path).encode(), None)
        if isinstance(key, Ed25519PrivateKey):
            return key
    raise UsageError(f"{path} is not an unencrypted Ed25519 key; run `byz keygen --client FILE`")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """The options that the agent and the auditor share."""
    add = parser.add_argument
    add("--indexes", metavar="FILE", type=Path, required=True, help="the pinned indexes, in TOML")
    add("--app", metavar="NAME", type=_app, required=True, help="the app's name in the indexes")
    limit = "the time limit for one call (default: 30)"
    add("--deadline", metavar="SECONDS", type=_seconds, default=30.0, help=limit)


def _app(text: str) -> str:
    if not re.fullmatch("[a-z0-9._-]{1,63}", text):
        raise argparse.ArgumentTypeError("use 1 to 63 lowercase letters, digits, `.`, `-` or `_`")
    return text


def _seconds(text: str) -> float:
    if not re.fullmatch(r"[0-9]+(\.[0-9]+)?", text) or not 0 < float(text) <= MAX_TIMEOUT:
        raise argparse.ArgumentTypeError(f"use a number of seconds up to {MAX_TIMEOUT}")
    return float(text)


def _connect(
    gateways: Sequence[str],
    policy: byzantine.Policy,
    timeout: float,
    identity: Ed25519PrivateKey | None = None,
) -> byzantine.Client:
    wire = httpx.AsyncHTTPTransport(verify=_tls())
    return byzantine.Client(gateways, policy, deadline=timeout, wire=wire, identity=identity)


@cache
def _tls() -> ssl.SSLContext:
    """Loading the root certificates takes longer than a call, so all clients share them."""
    return httpx.create_ssl_context()


def _json(response: httpx.Response) -> object:
    if response.status_code != 200:
        raise ValueError(f"it responded with {response.status_code}: {response.text.strip():.400}")
    return response.json()


@contextmanager
def _blaming(who: str) -> Iterator[None]:
    try:
        yield
    except (
        httpx.HTTPError,
        httpx.InvalidURL,
        byzantine.VerificationError,
        ValueError,
        RecursionError,
    ) as error:
        raise Failure(f"{who} failed: {error}") from None
