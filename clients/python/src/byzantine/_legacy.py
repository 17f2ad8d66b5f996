"""The legacy proof format (§14), which covers only some fields of a request."""

import re
from dataclasses import dataclass, field
from typing import Self

from ._fields import TOKEN, Fields, parse_fields, parse_names, values
from ._leaf import common_items
from ._proof import PAGES, RELATION
from ._request import IN_FIRST_DIGEST, OwnRequest, base_digest, forwarded_names
from ._text import match, require

MAX_BLOCK_BYTES = 4096

LEAF = """\
byzantine-response/v1
origin (?P<origin>[!-~]+)
seq (?P<sequence>[0-9]+) (?P<index>[0-9]+)
time (?P<time>.+)
kind (?P<kind>app|verdict|reused|limit)
key (?P<key>.+)
request (?P<request>.+)
status (?P<status>[2-9][0-9][0-9])
fields (?P<fields>.+)
content (?P<length>[0-9]+) (?P<content>.+)
state (?P<state>.+)
"""

BLOCK = f"""\
request-fields(?: -|((?: {TOKEN}){{1,32}}))
byzantine-fields/v1
((?s:.*))"""


@dataclass(frozen=True)
class LegacyLeaf:
    """Like `Leaf`, but with an origin, and without a request id or an expiry of the key."""

    text: str = field(repr=False)
    origin: str
    sequence: int
    index: int
    time_ms: int
    kind: str
    key: bytes
    request: bytes
    status: int
    fields: bytes
    content_length: int
    content: bytes
    state: bytes | None

    @classmethod
    def parse(cls, text: str) -> Self:
        item = match(LEAF, text, "a legacy response leaf")
        return cls(origin=item["origin"], **common_items(item))

    @property
    def link(self) -> str:
        """The `Link` value that stood for the proof."""
        return f"<{PAGES}{self.key.hex()}>; {RELATION}"


@dataclass(frozen=True)
class LegacyBlock:
    covered: tuple[str, ...]
    fields: Fields

    @classmethod
    def parse(cls, text: str) -> Self:
        require(len(text) <= MAX_BLOCK_BYTES, f"the field block exceeds {MAX_BLOCK_BYTES} bytes")
        names, rest = match(BLOCK, text, "a legacy field block").groups("")
        covered = parse_names(names)
        fixed = {"content-digest", "idempotency-key"}
        require(fixed.isdisjoint(covered), "a fixed component is listed as a request field")
        return cls(covered, parse_fields(rest))


def check_legacy_request(
    request: OwnRequest, key: str, certified: bytes, covered: tuple[str, ...]
) -> tuple[str, ...]:
    """Step 11. Returns the names of the request's fields that the proof does not cover."""
    for name in set(IN_FIRST_DIGEST) - set(covered):
        require(not values(request.headers, name), f"`{name}` was sent, but did not reach the app")
    fields = {name: _value(request.headers, name) for name in covered}
    differs = "the proof is for a request with a different method, target, body or covered field"
    require(base_digest(request, key, fields) == certified, differs)
    return tuple(sorted(forwarded_names(request.headers, ()) - set(covered)))


def _value(headers: Fields, name: str) -> str:
    lines = values(headers, name)
    require(lines, f"`{name}` reached the app, but was not sent")
    value = ", ".join(lines)
    require(re.fullmatch("[\t -~]*", value), f"`{name}` has a value that is not printable ASCII")
    return value
