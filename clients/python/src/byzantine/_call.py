"""One call, without any I/O: what is sent to every gateway, and what their responses mean."""

import hashlib
import secrets
from collections.abc import Mapping
from dataclasses import dataclass

import httpx

from ._errors import KeyTaken, NoAnswer, Recovered, RequestRefused, VerificationError
from ._gateways import Lie
from ._policy import Policy
from ._race import Refused, Unavailable
from ._read import READ_FIELD, SAFE_METHODS, asks_for_read, has_read_proof
from ._recovery import REMEDY
from ._redirect import headers_of, hop_to
from ._refusal import STATUSES, Refusal
from ._request import OwnRequest, parse_key, quote_key
from ._response import ReceivedResponse
from ._signing import Signer, expiring_key
from ._verify import Verified, verify, verify_read
from ._wire import to_fields, to_headers

EXTENSION = "byzantine"


@dataclass(frozen=True)
class Receipt:
    """A request, the gateway that responded, and the certified response."""

    server: str
    request: OwnRequest
    verified: Verified

    def digests(self, algorithm: str = "sha256") -> tuple[str, str]:
        """Hexadecimal digests of the request and response bodies, by any `hashlib` algorithm."""
        asked, answered = self.request.body, self.verified.body
        return hashlib.new(algorithm, asked).hexdigest(), hashlib.new(
            algorithm, answered
        ).hexdigest()


def receipt(response: httpx.Response) -> Receipt:
    """The receipt of a response that came through a client or transport of this package."""
    found = response.extensions.get(EXTENSION)
    if not isinstance(found, Receipt):
        raise ValueError("this response was not verified; send requests with a byzantine.Client")
    return found


class Call:
    def __init__(
        self,
        request: httpx.Request,
        signer: Signer | None = None,
        *,
        unordered: bool = False,
        now_ms: int = 0,
    ) -> None:
        """`now_ms` is the time from which the random key of a signed request expires."""
        headers = headers_of(request)
        given = headers.get("idempotency-key")
        headers.pop(READ_FIELD, None)
        # A caller's key may have been sent before, and asks for that response.
        if unordered and given is None and signer is None and request.method in SAFE_METHODS:
            headers[READ_FIELD] = "1"
        fresh = expiring_key(now_ms) if signer else secrets.token_hex(16)
        key = fresh if given is None else parse_key(given)
        hop = hop_to(request)
        self.sent_key = key
        # What errors report: a retry begins with the first request of a chain of redirects.
        self.key = quote_key(hop.first_key if hop else key)
        self.request = _outgoing(request, headers, key)
        if signer:
            self.request = signer.sign(self.request, key)
        self.suspects: dict[str, Lie] = {}
        self._is_key_fresh = given is None or (hop is not None and hop.is_key_fresh)
        # A gateway can compute a derived key, and use it before the redirect that leads here.
        self._after = hop.position if hop and given else None

    def is_read(self, response: ReceivedResponse) -> bool:
        """Whether the response must be verified as an unordered read."""
        return asks_for_read(self.request) and has_read_proof(response.headers)

    def judge(
        self, policy: Policy, server: str, response: ReceivedResponse, proof: str | None
    ) -> Receipt:
        try:
            if self.is_read(response):
                return Receipt(server, self.request, verify_read(policy, response, self.request))
            verified = verify(policy, response, self.request, proof=proof)
        except VerificationError as error:
            if error.code == "E_NO_PROOF" and response.status >= 400:
                raise _own_error(response, signed=self.request.client != "-") from None
            self.suspects[server] = Lie(server, error, self.request, response, proof)
            raise
        return Receipt(server, self.request, verified)

    def response(self, receipt: Receipt) -> httpx.Response:
        verified = receipt.verified
        if self._after is not None and verified.position <= self._after:
            message = (
                "a gateway ran this request before the one that redirects to it; check the "
                "service's state before you send the request again"
            )
            raise KeyTaken(message, self.key)
        if verified.leaf.kind == "reused" and self._is_key_fresh:
            message = (
                "a gateway or proxy submitted an altered request with this call's idempotency key; "
                "check the service's state before you send the request again"
            )
            raise KeyTaken(message, self.key, {s: lie.error for s, lie in self.suspects.items()})
        return httpx.Response(
            verified.leaf.status,
            headers=to_headers(verified.fields),
            stream=httpx.ByteStream(verified.body),
            extensions={EXTENSION: receipt},
        )

    def unanswered(self, why: str, failures: Mapping[str, Exception]) -> NoAnswer:
        advice = f"send it again with Idempotency-Key: {self.key}, so that it runs at most once"
        return NoAnswer(f"{why}; the request may have run: {advice}", self.key, failures)

    def recovered(self, failures: Mapping[str, Exception]) -> Recovered:
        message = (
            "E_RECOVERED: the gateways claim that the service lost its quorum and was recovered "
            f"(not verified); {REMEDY}; the request may have run: send it again with "
            f"Idempotency-Key: {self.key}"
        )
        return Recovered(message, self.key, failures)

    def refused(self, refusal: Refusal, failures: Mapping[str, Exception]) -> RequestRefused:
        message = f"the gateways refused the request with {refusal.status} (not verified)"
        error = RequestRefused(message, self.key, failures)
        error.status = refusal.status
        return error


def _outgoing(request: httpx.Request, headers: httpx.Headers, key: str) -> OwnRequest:
    # The app builds its links and redirects for the caller's URL, whichever gateway is asked.
    headers.setdefault("x-forwarded-host", request.url.netloc.decode())
    headers.setdefault("x-forwarded-proto", request.url.scheme)
    for made_anew in ("host", "content-length", "transfer-encoding"):
        headers.pop(made_anew, None)
    # httpx may offer codings that a verifier does not undo.
    headers.update({"accept-encoding": "gzip", "idempotency-key": quote_key(key)})
    target = request.url.raw_path.decode()
    return OwnRequest(request.method, target, to_fields(headers), request.content, key)


def _own_error(response: ReceivedResponse, *, signed: bool) -> Exception:
    """What a gateway or proxy says on its own authority: no lie, and no answer either."""
    said = f"{response.status} without a proof: {response.body[:400].decode(errors='replace')!r}"
    if response.status in STATUSES or (signed and response.status == 401):
        return Refusal(said, response.status)
    may_pass = response.status >= 500 or response.status in (408, 409, 425, 429)
    return Unavailable(said) if may_pass else Refused(said)
