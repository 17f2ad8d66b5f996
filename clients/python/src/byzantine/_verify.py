"""Verification (§11): the steps in their order, without any I/O."""

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Literal

from ._errors import VerificationError, failing_as
from ._fields import FieldBlock, Fields
from ._leaf import LEGACY_START, Leaf
from ._legacy import LegacyBlock, LegacyLeaf, check_legacy_request
from ._policy import Policy, epoch_of
from ._proof import Proof, from_header, link_to
from ._read import READ_PROOF_FIELD, ReadProof, asks_for_read
from ._request import OwnRequest, check_key, check_request
from ._response import ReceivedResponse, check_body, check_fields
from ._text import require, sha256
from ._tree import Checkpoint

Freshness = Literal["unbound", "gateway-key", "own-key"]


@dataclass(frozen=True)
class _Certified[AnyLeaf: (Leaf, LegacyLeaf)]:
    """The part of a result that both proof formats share."""

    leaf: AnyLeaf
    fields: Fields = field(repr=False)
    body: bytes = field(repr=False)
    proof: str = field(repr=False)
    """The text of the tlog-proof."""
    position: int
    """The leaf's index in the log."""
    checkpoint: Checkpoint
    signers: tuple[int, ...]
    freshness: Freshness
    """The response is to some request; to an equal, perhaps earlier one; or to this very one."""
    unchecked: tuple[str, ...]
    """Request fields whose values could not be compared with the proof."""


@dataclass(frozen=True)
class Verified(_Certified[Leaf]):
    """The parts of a response that a quorum certified."""


@dataclass(frozen=True)
class VerifiedRead(Verified):
    """An unordered read. It is in no log: `position` is -1, and `checkpoint` is the empty log."""


@dataclass(frozen=True)
class VerifiedLegacy(_Certified[LegacyLeaf]):
    """Like `Verified`, for a proof in the legacy format, which covers less of the request."""

    covered: tuple[str, ...]
    """The only request fields covered. A gateway may have added, changed or removed any other."""


def verify(
    policy: Policy,
    response: ReceivedResponse,
    request: OwnRequest | None = None,
    *,
    proof: str | None = None,
    max_age_ms: int | None = None,
    now_ms: int | None = None,
    seen: tuple[Checkpoint, Sequence[bytes]] | None = None,
) -> Verified:
    """Checks a response, or raises the `VerificationError` of the first step that fails.

    Without `request` it shows only that this is *a* response of the service. `proof` is used
    instead of the response's header. `seen` is an earlier checkpoint with a consistency path.
    With `request`, the response counts as live, so its epoch must not have ended by a recovery.
    """
    text, parsed = _read_proof(response, proof)
    signers, checkpoint = parsed.note.check(policy), parsed.note.checkpoint
    if request is not None:
        _check_live(policy)
    with failing_as("E_LEAF"):
        leaf = Leaf.parse(parsed.leaf)
        require(leaf.service == policy.service, f"the leaf is for another service, {leaf.service}")
    _check_logged(parsed, leaf)
    with failing_as("E_FIELDS"):
        block = FieldBlock.parse(parsed.block)
    freshness, unchecked = _check_asked(
        request, response, leaf, lambda own, key: check_request(own, key, leaf.request, block)
    )
    body = _check_answered(response, leaf, link_to(leaf), block.fields)
    _check_age(leaf, max_age_ms, now_ms)
    _check_continuity(checkpoint, seen)
    return Verified(
        leaf, block.fields, body, text, parsed.index, checkpoint, signers, freshness, unchecked
    )


def verify_saved(
    policy: Policy,
    response: ReceivedResponse,
    request: OwnRequest | None = None,
    *,
    proof: str | None = None,
    max_age_ms: int | None = None,
    now_ms: int | None = None,
    seen: tuple[Checkpoint, Sequence[bytes]] | None = None,
) -> Verified | VerifiedLegacy:
    """Like `verify`, but only for saved responses: accepts ended epochs and the legacy format."""
    policy = replace(policy, ended_epochs=frozenset())
    text, parsed = _read_proof(response, proof)
    if not parsed.leaf.startswith(LEGACY_START):
        return verify(
            policy, response, request, proof=text, max_age_ms=max_age_ms, now_ms=now_ms, seen=seen
        )
    signers, checkpoint = parsed.note.check(policy), parsed.note.checkpoint
    with failing_as("E_LEAF"):
        leaf = LegacyLeaf.parse(parsed.leaf)
        require(leaf.origin == policy.origin, f"the leaf is for another origin, {leaf.origin}")
    _check_logged(parsed, leaf)
    with failing_as("E_FIELDS"):
        block = LegacyBlock.parse(parsed.block)
    fields, covered = block.fields, block.covered
    freshness, unchecked = _check_asked(
        request,
        response,
        leaf,
        lambda own, key: check_legacy_request(own, key, leaf.request, covered),
    )
    body = _check_answered(response, leaf, leaf.link, fields)
    _check_age(leaf, max_age_ms, now_ms)
    _check_continuity(checkpoint, seen)
    return VerifiedLegacy(
        leaf, fields, body, text, parsed.index, checkpoint, signers, freshness, unchecked, covered
    )


def verify_read(
    policy: Policy,
    response: ReceivedResponse,
    request: OwnRequest | None,
    *,
    proof: str | None = None,
    max_age_ms: int | None = None,
    now_ms: int | None = None,
) -> VerifiedRead:
    """Like `verify`, for a response with `Byzantine-Read-Proof` (§17).

    `request` must be a GET or HEAD with `Byzantine-Read: 1` and a key that was never sent before.
    """
    if request is None or not asks_for_read(request):
        raise VerificationError("E_NO_PROOF", "no unordered read was asked for")
    text, parsed = _unordered_proof(response, proof)
    signers = parsed.check(policy)
    _check_live(policy)
    with failing_as("E_LEAF"):
        leaf = Leaf.parse(parsed.leaf)
        require(leaf.service == policy.service, f"the leaf is for another service, {leaf.service}")
    with failing_as("E_FIELDS"):
        require(sha256(parsed.block) == leaf.fields, "the field block is not the certified one")
        block = FieldBlock.parse(parsed.block)
    freshness, unchecked = _check_asked(
        request, response, leaf, lambda own, key: check_request(own, key, leaf.request, block)
    )
    body = _check_answered(response, leaf, link_to(leaf), block.fields)
    _check_age(leaf, max_age_ms, now_ms)
    empty = Checkpoint(policy.origin, 0, sha256(b""))
    return VerifiedRead(leaf, block.fields, body, text, -1, empty, signers, freshness, unchecked)


def certified_length(policy: Policy, response: ReceivedResponse, proof: str | None) -> int:
    """The length of the body that a quorum certified in a proof, whichever request it is for."""
    _, parsed = _read_proof(response, proof)
    parsed.note.check(policy)
    with failing_as("E_LEAF"):
        leaf = Leaf.parse(parsed.leaf)
    _check_logged(parsed, leaf)
    return leaf.content_length


def claimed_origin(response: ReceivedResponse, proof: str | None, *, is_read: bool) -> str:
    """The origin that the proof of a read, or else the logged proof, names. Nothing is verified."""
    if is_read:
        return _unordered_proof(response, None)[1].origin
    return _read_proof(response, proof)[1].note.checkpoint.origin


def _unordered_proof(response: ReceivedResponse, proof: str | None) -> tuple[str, ReadProof]:
    with failing_as("E_PROOF_FORMAT"):
        text = from_header(response.headers, READ_PROOF_FIELD) if proof is None else proof
        return text, ReadProof.parse(text)


def _read_proof(response: ReceivedResponse, proof: str | None) -> tuple[str, Proof]:
    """Steps 1 and 2."""
    with failing_as("E_PROOF_FORMAT"):
        text = from_header(response.headers) if proof is None else proof
        return text, Proof.parse(text)


def _check_live(policy: Policy) -> None:
    """Lost members can run again, and certify writes that the service never sees."""
    epoch = epoch_of(policy.service, policy.origin) if policy.ended_epochs else None
    if epoch is not None and epoch <= max(policy.ended_epochs):
        raise VerificationError("E_EPOCH", f"the policy says that a recovery ended {policy.origin}")


def _check_logged(proof: Proof, leaf: Leaf | LegacyLeaf) -> None:
    """Step 7, and the digest of step 8."""
    if not proof.note.checkpoint.includes(proof.leaf, proof.index, proof.path):
        raise VerificationError("E_INCLUSION", "the leaf is not in the signed log")
    with failing_as("E_FIELDS"):
        require(sha256(proof.block) == leaf.fields, "the field block is not the certified one")


def _check_asked(
    request: OwnRequest | None,
    response: ReceivedResponse,
    leaf: Leaf | LegacyLeaf,
    check_digests: Callable[[OwnRequest, str], tuple[str, ...]],
) -> tuple[Freshness, tuple[str, ...]]:
    """Steps 9 to 11."""
    if response.redirected:
        raise VerificationError("E_REDIRECTED", "a redirect was followed; verify each response")
    if request is None:
        return "unbound", ()
    with failing_as("E_KEY"):
        key = check_key(request, response.headers, leaf.key)
    with failing_as("E_REQUEST"):
        unchecked = check_digests(request, key)
    return ("gateway-key" if request.key is None else "own-key"), unchecked


def _check_answered(
    response: ReceivedResponse, leaf: Leaf | LegacyLeaf, link: str, fields: Fields
) -> bytes:
    """Steps 12 to 14."""
    if response.status != leaf.status:
        reason = f"the status was changed: certified {leaf.status}, received {response.status}"
        raise VerificationError("E_STATUS", reason)
    with failing_as("E_FIELDS"):
        check_fields(response, link, fields)
    with failing_as("E_BODY"):
        return check_body(response, leaf.content_length, leaf.content)


def _check_age(leaf: Leaf | LegacyLeaf, max_age_ms: int | None, now_ms: int | None) -> None:
    age = (time.time_ns() // 10**6 if now_ms is None else now_ms) - leaf.time_ms
    if max_age_ms is not None and age > max_age_ms:
        raise VerificationError(
            "E_STALE", f"the response is {age} ms old; the limit is {max_age_ms} ms"
        )


def _check_continuity(
    checkpoint: Checkpoint, seen: tuple[Checkpoint, Sequence[bytes]] | None
) -> None:
    if seen is not None and not checkpoint.is_consistent_with(*seen):
        raise VerificationError("E_ROLLBACK", "the log was not proven consistent with `seen`")
