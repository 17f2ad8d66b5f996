"""The signed checkpoint (§9; steps 3 to 5)."""

from contextlib import suppress
from dataclasses import dataclass
from typing import Self

from ._errors import VerificationError, failing_as
from ._keys import VerifierKey
from ._policy import Policy
from ._text import MAX_DECIMAL, from_base64, lines, match, require
from ._tree import Checkpoint

MAX_SIGNATURES = 16

# Neither "+" nor Unicode's white space, to which Python's \s adds four separators.
KEY_NAME = r"(?:[^\s+]|[\x1c-\x1f])+"


@dataclass(frozen=True)
class SignatureLine:
    name: str
    key_id: bytes
    signature: bytes

    @classmethod
    def parse(cls, line: str) -> Self:
        name, encoded = match(f"— ({KEY_NAME}) (.*)", line, "a signature line").groups()
        data = from_base64(encoded)
        require(len(data) > 4, "a signature line has no signature")
        return cls(name, data[:4], data[4:])

    def belongs_to(self, key: VerifierKey) -> bool:
        return (self.name, self.key_id) == (key.name, key.id)


@dataclass(frozen=True)
class Note:
    checkpoint: Checkpoint
    signatures: tuple[SignatureLine, ...]

    @classmethod
    def parse(cls, text: str) -> Self:
        body, _, rest = text.partition("\n\n")
        signatures = tuple(map(SignatureLine.parse, lines(rest)))
        require(0 < len(signatures) <= MAX_SIGNATURES, f"expected 1 to {MAX_SIGNATURES} signatures")
        return cls(Checkpoint.parse(body + "\n"), signatures)

    def check(self, policy: Policy) -> tuple[int, ...]:
        """The replicas that signed, if they are exactly a quorum."""
        check_origin(policy, self.checkpoint.origin)
        log, *others = self.signatures
        with failing_as("E_SIGNATURE"):
            self._check_log(policy.log, log)
            signers = [self._signer(policy, line) for line in others]
        return check_quorum(policy, signers)

    def certified_time(self, policy: Policy) -> int:
        """The latest time in seconds that a quorum has cosigned; 0 if there is none."""
        times: dict[int, int] = {}
        for line in self.signatures:
            with suppress(ValueError):
                if (replica := self._signer(policy, line)) is not None:
                    times[replica] = int.from_bytes(line.signature[:8], "big")
        enough = len(times) >= policy.quorum
        return sorted(times.values())[-policy.quorum] if enough else 0

    def _check_log(self, key: VerifierKey, line: SignatureLine) -> None:
        valid = line.belongs_to(key) and key.verifies(line.signature, str(self.checkpoint))
        require(valid, "the first signature is not the log's")

    def _signer(self, policy: Policy, line: SignatureLine) -> int | None:
        for replica, key in enumerate(policy.cosigners):
            if line.belongs_to(key):
                time, signature = int.from_bytes(line.signature[:8], "big"), line.signature[8:]
                valid = key.verifies(signature, f"cosignature/v1\ntime {time}\n{self.checkpoint}")
                require(valid and time <= MAX_DECIMAL, f"replica {replica}'s signature is invalid")
                return replica
        return None


def check_origin(policy: Policy, origin: str) -> None:
    if origin != policy.origin:
        reason = f"the proof is for {origin}, the policy for {policy.origin}"
        raise VerificationError("E_ORIGIN", f"{reason}; check the address and the policy")


def check_quorum(policy: Policy, signers: list[int | None]) -> tuple[int, ...]:
    """`signers` has `None` for each line of an unknown key."""
    known = sorted({signer for signer in signers if signer is not None})
    if signers != known or len(known) != policy.quorum:
        reason = f"exactly {policy.quorum} replicas must sign, in ascending order"
        raise VerificationError("E_QUORUM", f"{reason}; {known} did, in {len(signers)} lines")
    return tuple(known)
