"""Redirects within the service, which httpx follows by copying a request and its extensions.

The copy would reuse the caller's idempotency key, and so get a 422, or get a random one, which a
retry cannot repeat. It would also lose its `Authorization` where the app names another gateway,
although all gateways are one service.
"""

import weakref
from collections.abc import Callable
from dataclasses import dataclass, replace

import httpx

from ._read import SAFE_METHODS
from ._request import quote_key
from ._signing import expiry_of
from ._text import sha256

# The hop that led to a request, if any, and the one that leads on from it.
EXTENSION = "byzantine.redirects"


@dataclass(frozen=True)
class Hop:
    """What the request that follows a redirect inherits."""

    source: weakref.ref[httpx.Request]
    name: tuple[str, bytes, bytes]
    fields: list[tuple[bytes, bytes]]
    first_key: str
    is_key_fresh: bool
    position: int
    """That of the redirect in the log."""


def hop_to(request: httpx.Request) -> Hop | None:
    """The redirect that the request follows. Its own redirect may have the same method and URL."""
    hops: list[Hop] = request.extensions.get(EXTENSION, [])
    name = _name(request.method, request.url)
    return next((it for it in hops[::-1] if it.name == name and it.source() is not request), None)


def headers_of(request: httpx.Request) -> httpx.Headers:
    """A copy of the request's fields, corrected if it follows a redirect."""
    headers = request.headers.copy()
    if hop := hop_to(request):
        headers.pop("idempotency-key", None)
        headers.update(hop.fields)
    return headers


def drop_derived_key(request: httpx.Request) -> None:
    """Gives a read after a redirect a random key, and all later ones too: it may be in no log."""
    if hop := hop_to(request):
        fields = [field for field in hop.fields if field[0] != b"idempotency-key"]
        hop = replace(hop, fields=fields, is_key_fresh=True)
        request.extensions = {**request.extensions, EXTENSION: [hop]}


def prepare_next(
    request: httpx.Request,
    response: httpx.Response,
    is_own: Callable[[httpx.URL], bool],
    key: str,
    position: int,
    *,
    signed: bool = False,
) -> None:
    """Notes on `request`, which was sent under `key`, what the request after it inherits."""
    if not response.has_redirect_location:
        return
    try:
        url = _next_url(request.url, httpx.URL(response.headers["location"]))
    except httpx.InvalidURL:
        return  # httpx reports it when it reads the location.
    if not is_own(url):
        return
    last, sent = hop_to(request), headers_of(request)
    is_key_fresh = last.is_key_fresh if last else "idempotency-key" not in sent
    method = _next_method(request.method, response.status_code)
    fields = [field for field in sent.raw if field[0].lower() == b"authorization"]
    # Derived, so that a repeated chain runs once. A read gets a random key unless the caller chose
    # one.
    if not (is_key_fresh and method in SAFE_METHODS):
        derived = sha256(f"byzantine-redirect/v1\n{key}\n").hex()
        if signed:
            derived = expiry_of(key) + derived
        fields.append((b"idempotency-key", quote_key(derived).encode()))
    first_key = last.first_key if last else key
    hop = Hop(weakref.ref(request), _name(method, url), fields, first_key, is_key_fresh, position)
    request.extensions = {**request.extensions, EXTENSION: [last, hop] if last else [hop]}


def _name(method: str, url: httpx.URL) -> tuple[str, bytes, bytes]:
    return method, url.netloc, url.raw_path


def _next_url(url: httpx.URL, location: httpx.URL) -> httpx.URL:
    """As httpx chooses it."""
    if location.scheme and not location.host:
        return location.copy_with(host=url.host)
    return url.join(location) if location.is_relative_url else location


def _next_method(method: str, status: int) -> str:
    """As httpx chooses it."""
    becomes_get = (status in (302, 303) and method != "HEAD") or (status, method) == (301, "POST")
    return "GET" if becomes_get else method
