"""The proof of an unordered read (§17)."""

from dataclasses import dataclass
from typing import Self

from ._errors import failing_as
from ._fields import Fields, values
from ._note import check_origin, check_quorum
from ._policy import Policy
from ._proof import MAX_PROOF_BYTES, split_extra
from ._request import OwnRequest
from ._text import from_base64, lines, match, require, sha256, to_base64
from ._tree import ORIGIN

READ_FIELD = "byzantine-read"
READ_PROOF_FIELD = "Byzantine-Read-Proof"
SAFE_METHODS = ("GET", "HEAD")

SIGNATURE = "signature [1-9]?[0-9] [A-Za-z0-9+/]{86}==\n"
FORM = f"byzantine-read/v1\norigin ({ORIGIN})\nextra (.*)\n((?:{SIGNATURE}){{1,15}})"


def asks_for_read(request: OwnRequest) -> bool:
    """Whether a request asks for an unordered read, under a key of its own."""
    asked = list(values(request.headers, READ_FIELD)) == ["1"]
    return asked and request.method in SAFE_METHODS and request.key is not None


def has_read_proof(headers: Fields) -> bool:
    return bool(values(headers, READ_PROOF_FIELD.lower()))


def has_only_read_proof(headers: Fields) -> bool:
    return has_read_proof(headers) and not values(headers, "byzantine-proof")


@dataclass(frozen=True)
class ReadProof:
    origin: str
    leaf: str
    block: str
    signatures: tuple[tuple[int, bytes], ...]

    @classmethod
    def parse(cls, text: str) -> Self:
        require(len(text) <= MAX_PROOF_BYTES, f"the proof exceeds {MAX_PROOF_BYTES} bytes")
        origin, extra, rest = match(FORM, text, "a read proof").groups()
        words = (line.split(" ") for line in lines(rest))
        signatures = tuple((int(replica), from_base64(made)) for _, replica, made in words)
        return cls(origin, *split_extra(extra), signatures)

    def check(self, policy: Policy) -> tuple[int, ...]:
        """The replicas that signed, if they are exactly a quorum."""
        check_origin(policy, self.origin)
        leaf_hash = to_base64(sha256("\0" + self.leaf))
        statement = f"byzantine-read/v1\n{self.origin}\n{leaf_hash}\n"
        signers: list[int | None] = []
        for replica, signature in self.signatures:
            known = replica < len(policy.cosigners)
            with failing_as("E_SIGNATURE"):
                valid = not known or policy.cosigners[replica].verifies(signature, statement)
                require(valid, f"replica {replica}'s signature is invalid")
            signers.append(replica if known else None)
        return check_quorum(policy, signers)
