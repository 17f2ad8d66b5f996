"""What a client remembers of its gateways, and whom it therefore asks first."""

import random
from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass, field

import httpx

from ._errors import VerificationError
from ._request import OwnRequest
from ._response import ReceivedResponse
from ._text import require

# For how many seconds a gateway that was down or slow is asked after the others.
REST = 10.0


@dataclass(frozen=True)
class Lie:
    """A response that failed verification, while another one to the same request passed."""

    server: str
    error: VerificationError
    request: OwnRequest
    response: ReceivedResponse
    proof: str | None = field(repr=False)
    """The proof, if it came apart from the response."""


class Gateways:
    def __init__(self, servers: Iterable[str]) -> None:
        require(not isinstance(servers, str), "`servers` must be a list of URLs, not a string")
        self._resting_until = dict.fromkeys(map(_server, servers), 0.0)
        require(self._resting_until, "`servers` is empty; name at least one gateway")
        self._ring = deque(self._resting_until)
        self._ring.rotate(random.SystemRandom().randrange(len(self._ring)))
        self.lies: dict[str, Lie] = {}

    def __contains__(self, url: httpx.URL) -> bool:
        return _origin(url) in self._ring

    def next_order(self, now: float) -> list[str]:
        """All of them in rotation. Liars come last, but they come: a valid proof is valid."""
        self._ring.rotate(-1)
        return sorted(
            self._ring, key=lambda one: (one in self.lies, self._resting_until[one] > now)
        )

    def rest(self, servers: Iterable[str], now: float) -> None:
        self._resting_until.update(dict.fromkeys(servers, now + REST))


def _server(text: str) -> str:
    url = httpx.URL(text)
    bare = url.host and url.raw_path == b"/" and not url.userinfo
    require(bare and url.scheme in ("http", "https"), f"{text!r} is not http(s)://host[:port]")
    return _origin(url)


def _origin(url: httpx.URL) -> str:
    return f"{url.scheme}://{url.netloc.decode()}"
