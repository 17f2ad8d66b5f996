"""One exchange with one gateway, bounded in bytes. Its race bounds it in time."""

from collections.abc import Awaitable, Callable
from contextlib import aclosing

import httpx

from ._fields import Fields
from ._race import Refused, Unavailable
from ._request import OwnRequest
from ._response import ReceivedResponse

# A longer body is read only as far as its proof justifies.
MAX_BODY_BYTES = 9 << 20

# Asked once, with the head of a response whose body exceeds the limit.
HigherLimit = Callable[[ReceivedResponse], Awaitable[int]]


async def exchange(
    wire: httpx.AsyncBaseTransport,
    server: str,
    request: OwnRequest,
    limit: int = MAX_BODY_BYTES,
    higher: HigherLimit | None = None,
    progress: Callable[[], None] = lambda: None,
) -> ReceivedResponse:
    """`progress` is called for the response's head, and for each part of its body."""
    url, headers = server + request.url, to_headers(request.headers)
    outgoing = httpx.Request(request.method, url, headers=headers, content=request.body)
    try:
        async with aclosing(await wire.handle_async_request(outgoing)) as response:
            progress()
            body = await _read(response, limit, higher, progress)
    except httpx.LocalProtocolError as error:
        raise Refused(f"the request cannot be sent: {error}") from error
    except (httpx.TransportError, OSError) as error:
        raise Unavailable(f"{error!a:.200}") from error
    return ReceivedResponse(response.status_code, to_fields(response.headers), body)


async def page(
    wire: httpx.AsyncBaseTransport, server: str, path: str, limit: int
) -> ReceivedResponse:
    """One of the gateway's own pages."""
    request = OwnRequest("GET", path, [("accept-encoding", "identity")])
    return await exchange(wire, server, request, limit)


def to_fields(headers: httpx.Headers) -> Fields:
    return [(name.decode("latin-1"), value.decode("latin-1")) for name, value in headers.raw]


def to_headers(fields: Fields) -> list[tuple[bytes, bytes]]:
    return [(name.encode("latin-1"), value.encode("latin-1")) for name, value in fields]


async def _read(
    response: httpx.Response, limit: int, higher: HigherLimit | None, progress: Callable[[], None]
) -> bytes:
    """The body with its coding, which only the verifier may undo: it knows the true length."""
    assert isinstance(response.stream, httpx.AsyncByteStream)
    body = bytearray()
    async for chunk in response.stream:
        progress()
        body += chunk
        if higher and len(body) > limit:
            head = ReceivedResponse(response.status_code, to_fields(response.headers), b"")
            limit, higher = max(limit, await higher(head)), None
        if len(body) > limit:
            raise Refused(f"the response exceeds {limit} bytes")
    return bytes(body)
