"""Checkpoints (§9) and the Merkle trees that they stand for (§8, RFC 9162 §2.1)."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Self

from ._text import decimal, digest, match, sha256, to_base64

# Visible ASCII but for "+", which parts the items of a verifier key.
ORIGIN = "[!-*,-~]{1,400}"


@dataclass(frozen=True)
class Checkpoint:
    """A log at one size. `str` gives its three lines, and `parse` reads them."""

    origin: str
    size: int
    root: bytes

    @classmethod
    def parse(cls, text: str) -> Self:
        origin, size, root = match(f"({ORIGIN})\n(.*)\n(.*)\n", text, "a checkpoint").groups()
        return cls(origin, decimal(size), digest(root))

    def includes(self, leaf: str, index: int, path: Sequence[bytes]) -> bool:
        """Whether `path` shows that `leaf` is entry number `index`."""
        roots = _climb(sha256("\0" + leaf), index, self.size - 1, path)
        return index < self.size and roots is not None and roots[1] == self.root

    def is_consistent_with(self, other: Checkpoint, path: Sequence[bytes]) -> bool:
        """Whether `path` shows that the larger of the two logs begins with the smaller."""
        old, new = sorted((self, other), key=lambda checkpoint: checkpoint.size)
        if old.origin != new.origin or old.size == 0:
            return False
        if old.size == new.size or not path:
            return old == new and not path
        start, *rest = [old.root, *path] if old.size.bit_count() == 1 else path
        node, last = old.size - 1, new.size - 1
        while node % 2:
            node, last = node // 2, last // 2
        return _climb(start, node, last, rest) == (old.root, new.root)

    def __str__(self) -> str:
        return f"{self.origin}\n{self.size}\n{to_base64(self.root)}\n"


def _climb(start: bytes, node: int, last: int, path: Sequence[bytes]) -> tuple[bytes, bytes] | None:
    """The roots of the trees that end at `node` and at `last`, if `path` has the right length."""
    old = new = start
    for sibling in path:
        if last == 0:
            return None
        if node % 2 or node == last:
            old, new = _parent(sibling, old), _parent(sibling, new)
            while node and node % 2 == 0:
                node, last = node // 2, last // 2
        else:
            new = _parent(new, sibling)
        node, last = node // 2, last // 2
    return (old, new) if last == 0 else None


def _parent(left: bytes, right: bytes) -> bytes:
    return sha256(b"\x01" + left + right)
