"""The recovery record, which a policy must accept (§15)."""

from collections.abc import Collection

from ._errors import VerificationError
from ._proof import Proof
from ._text import decimal, digest, match, sha256
from ._tree import ORIGIN

# The root, and up to 31 batches.
RECOVERED = f"recovered ({ORIGIN}) ([^ ]+)((?: [^ ]+){{1,32}})"

REMEDY = (
    "ask the operator, not a gateway, for the digest of the recovery, and add the lines "
    "`# accept-recovery DIGEST` and `# recovery-ended-epoch NUMBER` to the policy"
)


def recovered_origin(proof: Proof) -> str | None:
    """The origin of the epoch that lost its quorum, if the proof is a recovery record."""
    line = next((it for it in proof.block.split("\n")[1:] if it.startswith("recovered ")), None)
    if line is None:
        return None
    found = match(RECOVERED, line, "`recovered <origin> <size> <root>`")
    decimal(found[2])
    for word in found[3].split(" ")[1:]:
        digest(word)
    return found[1]


def require_accepted(record: Proof, origin: str, accepted: Collection[str]) -> None:
    """Anybody can make a record, so the message does not have its digest."""
    if sha256(record.block).hex() not in accepted:
        reason = (
            f"a record says that {origin} lost its quorum and was recovered, and the policy does "
            f"not accept that; anybody can claim this, so {REMEDY}"
        )
        raise VerificationError("E_RECOVERED", reason)


def is_unaccepted(error: Exception) -> bool:
    return isinstance(error, VerificationError) and error.code == "E_RECOVERED"
