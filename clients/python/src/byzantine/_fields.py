"""Header fields, and the block in which they are certified (§6)."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Self

from ._text import digest, from_base64, lines, match, require

Fields = Sequence[tuple[str, str]]
"""Field lines in their order, one character for each byte (ISO 8859-1)."""

MAX_BLOCK_BYTES = 96 * 1024

TOKEN = "[a-z0-9!#$%&'*+.^_`|~-]+"
FORM = f"""\
byzantine-fields/v1
request-fields ([!-~]+)((?: {TOKEN})*)
request-dropped((?: {TOKEN})*)
((?s:.*))"""


@dataclass(frozen=True)
class FieldBlock:
    request_digest: bytes
    request_names: tuple[str, ...]
    dropped: tuple[str, ...]
    fields: Fields

    @classmethod
    def parse(cls, text: str) -> Self:
        require(len(text) <= MAX_BLOCK_BYTES, f"the field block exceeds {MAX_BLOCK_BYTES} bytes")
        second, listed, dropped, rest = match(FORM, text, "a field block").groups()
        return cls(digest(second), parse_names(listed), parse_names(dropped), parse_fields(rest))


def parse_fields(text: str) -> Fields:
    fields = tuple(map(_field, lines(text)))
    names = [name for name, _ in fields]
    require(names == sorted(names), "the certified fields are not sorted")
    return fields


def values(fields: Fields, name: str) -> list[str]:
    return [value.strip(" \t") for other, value in fields if other.lower() == name]


def members(fields: Fields, name: str) -> list[str]:
    """The members of a field that is a list of tokens."""
    return [item.strip(" \t").lower() for line in values(fields, name) for item in line.split(",")]


def parse_names(text: str) -> tuple[str, ...]:
    names = text.split()
    require(names == sorted(set(names)), "the names of request fields are not sorted and unique")
    return tuple(names)


def _field(line: str) -> tuple[str, str]:
    name, binary, value = match(f"({TOKEN})(;bs)?: ([ -~]*)", line, "a field line").groups()
    if binary:
        value = from_base64(value).decode("latin-1")
        require(re.search("[^ -~]", value), f"`{name}` is printable and must not be base64-encoded")
        match("[\t -~\x80-\xff]*", value, f"no control character in `{name}`")
    require(value == value.strip(" \t"), f"`{name}` has leading or trailing whitespace")
    return name, value
