"""The response leaf (§7)."""

import re
from dataclasses import dataclass, field
from typing import Any, Self

from ._text import SERVICE, decimal, digest, match, require

MAX_LEAF_BYTES = 1024

LEGACY_START = "byzantine-response/v1\norigin "

FORM = f"""\
byzantine-response/v1
service (?P<service>{SERVICE})
seq (?P<sequence>[0-9]+) (?P<index>[0-9]+)
time (?P<time>.+)
kind (?P<kind>app|verdict|reused|late)
key (?P<key>.+)
id (?P<id>.+)
until (?P<until>.+)
request (?P<request>.+)
status (?P<status>[2-9][0-9][0-9])
fields (?P<fields>.+)
content (?P<length>[0-9]+) (?P<content>.+)
state (?P<state>.+)
"""


@dataclass(frozen=True)
class Leaf:
    """What the replicas put into their log. Times count from 1970; all bytes are SHA-256."""

    text: str = field(repr=False)
    service: str
    sequence: int
    index: int
    time_ms: int
    kind: str
    key: bytes
    id: bytes
    until_ms: int
    request: bytes
    status: int
    fields: bytes
    content_length: int
    content: bytes
    state: bytes | None

    @classmethod
    def parse(cls, text: str) -> Self:
        require(len(text) <= MAX_LEAF_BYTES, f"the leaf exceeds {MAX_LEAF_BYTES} bytes")
        legacy = text.startswith(LEGACY_START)
        require(not legacy, "the legacy format is accepted from saved files only")
        item = match(FORM, text, "a response leaf")
        return cls(
            service=item["service"],
            id=digest(item["id"]),
            until_ms=decimal(item["until"]),
            **common_items(item),
        )


def common_items(item: re.Match[str]) -> dict[str, Any]:
    """Parses the items that the current and the legacy leaf share."""
    return dict(
        text=item.string,
        sequence=decimal(item["sequence"]),
        index=decimal(item["index"], largest=2**32 - 1),
        time_ms=decimal(item["time"]),
        kind=item["kind"],
        key=digest(item["key"]),
        request=digest(item["request"]),
        status=int(item["status"]),
        fields=digest(item["fields"]),
        content_length=decimal(item["length"]),
        content=digest(item["content"]),
        state=None if item["state"] == "-" else digest(item["state"]),
    )
