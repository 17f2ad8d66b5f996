"""The common rules (§2): each text has one accepted form, and any other is a `ValueError`."""

import base64
import hashlib
import re

MAX_DECIMAL = 2**63 - 1

LABEL = "(?!-)[a-z0-9-]{1,63}(?<!-)"
# The rest of a line: three or more DNS labels.
SERVICE = rf"(?=.{{1,253}}\n){LABEL}(?:\.{LABEL}){{2,}}"


def require(condition: object, otherwise: str) -> None:
    if not condition:
        raise ValueError(otherwise)


def match(pattern: str, text: str, what: str) -> re.Match[str]:
    found = re.fullmatch(pattern, text)
    if found is None:
        raise ValueError(f"expected {what}, found {text[:80]!a}")
    return found


def lines(text: str) -> list[str]:
    *whole, rest = text.split("\n")
    require(not rest, "the final newline is missing")
    return whole


def decimal(text: str, largest: int = MAX_DECIMAL) -> int:
    number = int(match("0|[1-9][0-9]{0,18}", text, "a decimal number")[0])
    require(number <= largest, f"{number} is larger than {largest}")
    return number


def to_base64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def from_base64(text: str) -> bytes:
    data = base64.b64decode(text)
    require(to_base64(data) == text, "base64 is not in its canonical form")
    return data


def digest(text: str) -> bytes:
    data = from_base64(text)
    require(len(data) == 32, f"a digest has 32 bytes, not {len(data)}")
    return data


def sha256(data: bytes | str) -> bytes:
    return hashlib.sha256(data.encode() if isinstance(data, str) else data).digest()
