"""The policy (§4): whose signatures count."""

import re
from dataclasses import dataclass, field, replace
from os import PathLike
from pathlib import Path
from typing import Self

from ._errors import failing_as
from ._keys import VerifierKey
from ._policy_text import MAX_FILE_BYTES, read_policy
from ._text import MAX_DECIMAL, decimal, match, require
from ._tree import ORIGIN

MAX_REPLICAS = 32
MAX_QUORUM = 15


@dataclass(frozen=True)
class Policy:
    """The trusted keys. Get them from whoever operates the service, not from a gateway."""

    log: VerifierKey
    cosigners: tuple[VerifierKey, ...]
    quorum: int
    path: Path | None = field(default=None, compare=False, repr=False)
    """The file that it was read from, beside which `Epochs` stores its proofs."""
    accepted_recoveries: frozenset[str] = field(default=frozenset(), compare=False, repr=False)
    """The digests in its comments `# accept-recovery <digest>`."""
    ended_epochs: frozenset[int] = field(default=frozenset(), compare=False, repr=False)
    """The numbers in the comments `# recovery-ended-epoch <number>` of the trusted policy."""

    @classmethod
    def read(cls, path: str | PathLike[str]) -> Self:
        """Reads a policy file: UTF-8, or UTF-16 with a byte order mark."""
        with Path(path).open("rb") as file:
            policy = cls.parse(file.read(MAX_FILE_BYTES + 1))
        return replace(policy, path=Path(path).absolute()) if Path(path).is_file() else policy

    @classmethod
    def parse(cls, text: str | bytes) -> Self:
        """Reads a tlog-policy, or raises a `VerificationError` with the code `E_POLICY`."""
        with failing_as("E_POLICY"):
            statements, accepted, ended = read_policy(text)
            expected = f"expected a log, 1 to {MAX_REPLICAS} witnesses, a group and a quorum"
            require(1 <= len(statements) - 3 <= MAX_REPLICAS, expected)
            first, *witnesses, group, last = statements
            log = _log(first)
            keys = tuple(_witness(log.name, i, line) for i, line in enumerate(witnesses))
            require(len({key.public for key in keys}) == len(keys), "duplicate witness key")
            match("quorum q", last, "`quorum q`")
            quorum = _threshold(group, len(keys))
            return cls(log, keys, quorum, accepted_recoveries=accepted, ended_epochs=ended)

    @property
    def origin(self) -> str:
        return self.log.name

    @property
    def service(self) -> str:
        return self.origin.partition("/")[0]


def epoch_of(service: str, origin: str) -> int | None:
    """The epoch that an origin of `service` names."""
    found = re.match(f"{re.escape(service)}/(0|[1-9][0-9]{{0,18}})-", origin)
    return int(found[1]) if found and int(found[1]) <= MAX_DECIMAL else None


def _log(line: str) -> VerifierKey:
    text, origin = match(rf"log (({ORIGIN})\+[^ ]+)(?: [^ ]+)?", line, "`log <key>`").groups()
    key = VerifierKey.of_log(origin)
    require(str(key) == text, "the log key does not match its origin")
    return key


def _witness(origin: str, replica: int, line: str) -> VerifierKey:
    found = match(f"witness r{replica} ([^ ]+)(?: [^ ]+)?", line, f"`witness r{replica} <key>`")
    return VerifierKey.of_cosigner(f"{origin}/r{replica}", found[1])


def _threshold(line: str, replicas: int) -> int:
    names = " ".join(f"r{replica}" for replica in range(replicas))
    word = match(f"group q ([^ ]+) {names}", line, f"`group q <k> {names}`")[1]
    quorum = {"any": 1, "all": replicas}.get(word) or decimal(word)
    require(1 <= quorum <= min(MAX_QUORUM, replicas), f"invalid quorum: {quorum} of {replicas}")
    return quorum
