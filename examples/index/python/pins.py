"""The indexes that a user has pinned: one TOML table for each, with its policy and gateways."""

import tomllib
from dataclasses import dataclass
from pathlib import Path

from console import UsageError
from text_file import read_text

MAX_INDEXES = 256

FORM = """write one table for each index:
  [a]
  policy = "a.policy"
  gateways = ["https://index.example"]"""


@dataclass(frozen=True)
class Pin:
    name: str
    policy: Path
    gateways: tuple[str, ...]


def read_pins(path: Path) -> list[Pin]:
    """A policy's path is relative to the file."""
    try:
        tables = tomllib.loads(read_text(path))
    except (ValueError, RecursionError) as error:
        raise UsageError(f"{path} is not TOML: {error}; {FORM}") from None
    if not 1 <= len(tables) <= MAX_INDEXES:
        raise UsageError(f"{path} has {len(tables)} indexes, not 1 to {MAX_INDEXES}; {FORM}")
    return [_pin(path, name, table) for name, table in tables.items()]


def _pin(path: Path, name: str, table: object) -> Pin:
    match table:
        case {"policy": str(policy), "gateways": [_, *_] as gateways, **others} if not others:
            if policy and all(isinstance(gateway, str) for gateway in gateways):
                return Pin(name, path.parent / policy, tuple(map(str, gateways)))
        case dict() if unknown := sorted(table.keys() - {"policy", "gateways"}):
            raise UsageError(f"{path}: {name!r} has the unknown key {unknown[0]!r}; {FORM}")
    raise UsageError(f"{path}: {name!r} must have a `policy` and `gateways`; {FORM}")
