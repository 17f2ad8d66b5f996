"""What was received is what was certified (steps 13 and 14)."""

import zlib
from dataclasses import dataclass, field

from ._fields import Fields, members, values
from ._text import require, sha256

MAY_DIFFER = {"content-encoding", "vary"}
MAX_CODINGS = 3

# How zlib is told the container.
GZIP, ZLIB, NONE = 16 + zlib.MAX_WBITS, zlib.MAX_WBITS, -zlib.MAX_WBITS

# The flags of a gzip header that announce an extra field, a file name and a comment.
GZIP_FIELDS = 0b11100


@dataclass(frozen=True)
class ReceivedResponse:
    """A response as it came; `body` with or without its content coding."""

    status: int
    headers: Fields = field(repr=False)
    body: bytes = field(repr=False)
    redirected: bool = False
    """Whether it came from another URL than the one asked for."""


def check_fields(response: ReceivedResponse, link: str, fields: Fields) -> None:
    own_link = ("link", link)
    for name in sorted({name for name, _ in fields} - MAY_DIFFER):
        certified, received = (
            [value for value in values(side, name) if (name, value) != own_link]
            for side in (fields, response.headers)
        )
        reason = f"`{name}` was changed: certified {certified!a:.200}, received {received!a:.200}"
        require(_same_values(name, certified, received), reason)


def check_body(response: ReceivedResponse, length: int, digest: bytes) -> bytes:
    """The certified content."""
    body, certified = response.body, (length, digest)
    if (len(body), sha256(body)) == certified:
        return body
    codings = members(response.headers, "content-encoding")
    require(len(codings) <= MAX_CODINGS, f"the body has more than {MAX_CODINGS} codings")
    for coding in reversed(codings):
        body = _decode(coding, body, length)
    require((len(body), sha256(body)) == certified, "the body was altered after it was certified")
    return body


def _same_values(name: str, certified: list[str], received: list[str]) -> bool:
    if name == "set-cookie" or not certified or not received:
        return certified == received
    # An empty last line leaves a space at the end, which HTTP removes from a joined line.
    expected, found = (", ".join(lines).rstrip(" ") for lines in (certified, received))
    return found == expected or (name == "etag" and found == f"W/{expected}")


def _decode(coding: str, body: bytes, limit: int) -> bytes:
    if coding == "identity":
        return body
    require(coding in ("gzip", "x-gzip", "deflate"), f"the coding {coding!a:.40} is unknown")
    start = int.from_bytes(body[:2])
    # A zlib header names method 8 and is a multiple of 31 (RFC 1950 §2.2).
    is_zlib = start & 0x0F00 == 0x0800 and start % 31 == 0
    inflater = zlib.decompressobj(GZIP if coding != "deflate" else ZLIB if is_zlib else NONE)
    try:
        plain = inflater.decompress(body, limit + 1)
    except zlib.error as error:
        raise ValueError(f"the body is not valid {coding}: {error}") from None
    require(len(plain) <= limit, "the decoded body is longer than certified")
    require(inflater.eof and not inflater.unused_data, f"the body is not a single {coding} stream")
    require(coding == "deflate" or not body[3] & GZIP_FIELDS, "the gzip header has optional fields")
    return plain
