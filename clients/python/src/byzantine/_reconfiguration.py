"""The proof that ends an epoch (§15), and the policy of a membership (§3)."""

import re
from collections.abc import Collection
from dataclasses import replace

from ._keys import COSIGNER, VerifierKey, is_valid_key
from ._policy import MAX_QUORUM, MAX_REPLICAS, Policy, epoch_of
from ._proof import Proof
from ._recovery import recovered_origin, require_accepted
from ._text import SERVICE, decimal, digest, lines, match, require, sha256

MAX_RECONFIGURATION_BYTES = 64 * 1024

BATCH_LEAF = f"""\
byzantine-batch/v1
service {SERVICE}
seq (?P<sequence>[0-9]+)
time (?P<time>[0-9]+)
batch (?P<batch>.+)
count (?P<leaves>[0-9]+) (?P<duplicates>[0-9]+)
calls (?P<calls>[0-9]+)
resolved(?: -|(?P<resolved>(?: [0-9]+){{1,1024}}))
"""

MEMBERSHIP_START = "byzantine-membership/v1\n"
MEMBERSHIP = (
    f"{MEMBERSHIP_START}service ({SERVICE})\nepoch (.+)\nfaults (.+)\nquorum (.+)\n((?s:.+))"
)


def ended_origin(text: str) -> str:
    """The origin of the epoch that a proof claims to end."""
    proof, _ = _parse(text)
    return recovered_origin(proof) or proof.note.checkpoint.origin


def next_policy(policy: Policy, text: str, accepted: Collection[str]) -> Policy:
    """Raises `ValueError` or `VerificationError` unless the proof ends the epoch of `policy`.

    `accepted` has the digests of the recovery records that may be followed.
    """
    proof, leaf = _parse(text)
    if (recovered := recovered_origin(proof)) is None:
        _check_ordered(policy, proof, leaf)
        # Lost members that run again can order a reconfiguration, too.
        is_lost = epoch_of(policy.service, policy.origin) in policy.ended_epochs
        require(not is_lost, "the policy says that a recovery ended this epoch")
        return _listed_policy(policy, proof)
    # The digest does not cover the note, whose origin could be the line that splits an epochs file.
    is_own = epoch_of(policy.service, proof.note.checkpoint.origin) is not None
    require(is_own and recovered == policy.origin, "it is the record of another epoch")
    following = _listed_policy(policy, proof)
    require_accepted(proof, recovered, accepted)
    return following


def _parse(text: str) -> tuple[Proof, re.Match[str]]:
    """Checks all of the form: nothing else protects the leaf of a record, or a skipped proof."""
    require(len(text.encode()) <= MAX_RECONFIGURATION_BYTES, "it exceeds 64 KiB")
    proof = Proof.parse(text)
    leaf = match(BATCH_LEAF, proof.leaf, "a batch leaf")
    digest(leaf["batch"])
    for number in leaf.group("sequence", "time", "calls"):
        decimal(number)
    for count in leaf.group("leaves", "duplicates"):
        decimal(count, largest=2**32 - 1)
    resolved = [decimal(sequence) for sequence in (leaf["resolved"] or "").split()]
    require(resolved == sorted(set(resolved)), "its resolved sequences do not ascend")
    return proof, leaf


def _check_ordered(policy: Policy, proof: Proof, leaf: re.Match[str]) -> None:
    checkpoint = proof.note.checkpoint
    # Unlike the proof of a response, it may have more than k cosignatures.
    proof.note.check(replace(policy, quorum=max(policy.quorum, len(proof.note.signatures) - 1)))
    last = proof.index + 1 == checkpoint.size
    included = last and checkpoint.includes(proof.leaf, proof.index, proof.path)
    require(included, "its leaf is not the last one of the signed log")
    ordered = digest(leaf["batch"]) == _batch_digest(decimal(leaf["sequence"]), proof.block)
    require(ordered, "its leaf does not order the configuration that it contains")


def _listed_policy(policy: Policy, proof: Proof) -> Policy:
    """The policy of the proof's membership, which must be the epoch after `policy`."""
    following = _policy_of(MEMBERSHIP_START + proof.block.partition("\n" + MEMBERSHIP_START)[2])
    before, after = (epoch_of(policy.service, one.origin) for one in (policy, following))
    follows = before is not None and after == before + 1
    require(follows, "its membership is not the next epoch of the same service")
    return replace(following, ended_epochs=policy.ended_epochs)


def _batch_digest(sequence: int, configuration: str) -> bytes:
    text = configuration.encode()
    batch = sequence.to_bytes(8, "little") + b"\x03" + len(text).to_bytes(4, "little") + text
    parts = (b"byzantine-ordered/v2", batch)
    return sha256(b"".join(len(part).to_bytes(8, "big") + part for part in parts))


def _policy_of(membership: str) -> Policy:
    service, *numbers, rest = match(MEMBERSHIP, membership, "a membership").groups()
    epoch, faults, quorum = map(decimal, numbers)
    members = [_keys(replica, line) for replica, line in enumerate(lines(rest))]
    require(len(members) <= MAX_REPLICAS, f"the membership exceeds {MAX_REPLICAS} replicas")
    fits = 2 * faults < quorum <= min(MAX_QUORUM, len(members) - faults)
    require(fits, "the membership has an invalid quorum")
    keys = {key for member in members for key in member if is_valid_key(key)}
    require(len(keys) == 3 * len(members), "the membership has an invalid or repeated key")
    origin = f"{service}/{epoch}-{sha256(membership).hex()[:16]}"
    cosigners = (VerifierKey(f"{origin}/r{i}", COSIGNER, own[1]) for i, own in enumerate(members))
    return Policy(VerifierKey.of_log(origin), tuple(cosigners), quorum)


def _keys(replica: int, line: str) -> list[bytes]:
    found = match(f"replica {replica} ([^ ]+) ([^ ]+) ([^ ]+)", line, f"replica {replica}")
    return [digest(key) for key in found.groups()]
