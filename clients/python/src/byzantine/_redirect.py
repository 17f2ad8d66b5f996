"""Redirects within the service, which httpx follows by copying a request and its extensions.

The copy would reuse the caller's idempotency key, and so get a 422. It would also lose its
`Authorization` where the app names another gateway, although all gateways are one service.
"""

from collections.abc import Callable

import httpx

from ._request import parse_key, quote_key
from ._signing import expiry_of
from ._text import sha256

# Maps the method and URL of each request in a chain to the fields that it must be sent with.
EXTENSION = "byzantine.redirects"


def headers_of(request: httpx.Request) -> httpx.Headers:
    """A copy of the request's fields, corrected if it follows a redirect."""
    headers = request.headers.copy()
    headers.update(request.extensions.get(EXTENSION, {}).get(_name(request.method, request.url)))
    return headers


def prepare_next(
    request: httpx.Request,
    response: httpx.Response,
    is_own: Callable[[httpx.URL], bool],
    *,
    signed: bool = False,
) -> None:
    """Notes on `request` what the request that follows its redirect must be sent with."""
    if not response.has_redirect_location:
        return
    try:
        url = request.url.join(response.headers["location"])
    except httpx.InvalidURL:
        return  # httpx reports it when it reads the location.
    following = _name(_next_method(request.method, response.status_code), url)
    if not is_own(url) or following == _name(request.method, request.url):
        return
    sent = headers_of(request)
    fields = [field for field in sent.raw if field[0].lower() == b"authorization"]
    if key := sent.get("idempotency-key"):
        # Derived, so that a repeated chain runs once.
        derived = sha256(f"byzantine-redirect/v1\n{parse_key(key)}\n").hex()
        if signed:
            derived = expiry_of(parse_key(key)) + derived
        fields.append((b"idempotency-key", quote_key(derived).encode()))
    chain = request.extensions.get(EXTENSION, {}) | {following: fields}
    request.extensions = {**request.extensions, EXTENSION: chain}


def _name(method: str, url: httpx.URL) -> tuple[str, bytes, bytes]:
    return method, url.netloc, url.raw_path


def _next_method(method: str, status: int) -> str:
    """As httpx chooses it."""
    becomes_get = (status in (302, 303) and method != "HEAD") or (status, method) == (301, "POST")
    return "GET" if becomes_get else method
