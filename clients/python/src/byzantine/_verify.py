"""Verification (§11): the steps in their order, without any I/O."""

import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Literal

from ._errors import VerificationError, failing_as
from ._fields import FieldBlock, Fields
from ._leaf import Leaf
from ._policy import Policy
from ._proof import Proof, from_header
from ._request import OwnRequest, check_key, check_request
from ._response import ReceivedResponse, check_body, check_fields
from ._text import require, sha256
from ._tree import Checkpoint

Freshness = Literal["unbound", "gateway-key", "own-key"]


@dataclass(frozen=True)
class Verified:
    """What a quorum certified, and nothing else of the response."""

    leaf: Leaf
    fields: Fields = field(repr=False)
    body: bytes = field(repr=False)
    proof: str = field(repr=False)
    """The text of the tlog-proof."""
    position: int
    """The leaf's place in the log."""
    checkpoint: Checkpoint
    signers: tuple[int, ...]
    freshness: Freshness
    """It answers some request; an equal, perhaps earlier one; or the one with the own key."""
    unchecked: tuple[str, ...]
    """Fields that reached the app, and that a partial request could not be compared with."""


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

    Without `request` it shows only that this is *an* answer of the service. `proof` counts in
    place of the response's header. `seen` is an earlier checkpoint with a consistency path.
    """
    with failing_as("E_PROOF_FORMAT"):
        text = from_header(response.headers) if proof is None else proof
        parsed = Proof.parse(text)
    signers, checkpoint = parsed.note.check(policy), parsed.note.checkpoint
    leaf, block = _check_logged(policy, parsed)
    freshness, unchecked = _check_asked(request, response, leaf, block)
    body = _check_answered(response, leaf, block)
    if max_age_ms is not None:
        _check_age(leaf, max_age_ms, time.time_ns() // 10**6 if now_ms is None else now_ms)
    if seen is not None and not checkpoint.is_consistent_with(*seen):
        raise VerificationError("E_ROLLBACK", "the log is not shown to continue the one seen")
    return Verified(
        leaf, block.fields, body, text, parsed.index, checkpoint, signers, freshness, unchecked
    )


def _check_logged(policy: Policy, proof: Proof) -> tuple[Leaf, FieldBlock]:
    """Steps 6 to 8."""
    with failing_as("E_LEAF"):
        leaf = Leaf.parse(proof.leaf)
        require(leaf.service == policy.service, f"the leaf is of another service, {leaf.service}")
    if not proof.note.checkpoint.includes(proof.leaf, proof.index, proof.path):
        raise VerificationError("E_INCLUSION", "the leaf is not in the log that was signed")
    with failing_as("E_FIELDS"):
        require(sha256(proof.block) == leaf.fields, "the field block is not the certified one")
        return leaf, FieldBlock.parse(proof.block)


def _check_asked(
    request: OwnRequest | None, response: ReceivedResponse, leaf: Leaf, block: FieldBlock
) -> tuple[Freshness, tuple[str, ...]]:
    """Steps 9 to 11."""
    if response.redirected:
        raise VerificationError("E_REDIRECTED", "a redirect was followed; verify each response")
    if request is None:
        return "unbound", ()
    with failing_as("E_KEY"):
        key = check_key(request, response.headers, leaf.key)
    with failing_as("E_REQUEST"):
        unchecked = check_request(request, key, leaf.request, block)
    return ("gateway-key" if request.key is None else "own-key"), unchecked


def _check_answered(response: ReceivedResponse, leaf: Leaf, block: FieldBlock) -> bytes:
    """Steps 12 to 14."""
    if response.status != leaf.status:
        reason = f"the status was changed: certified {leaf.status}, received {response.status}"
        raise VerificationError("E_STATUS", reason)
    with failing_as("E_FIELDS"):
        check_fields(response, leaf, block.fields)
    with failing_as("E_BODY"):
        return check_body(response, leaf)


def _check_age(leaf: Leaf, max_age_ms: int, now_ms: int) -> None:
    if (age := now_ms - leaf.time_ms) > max_age_ms:
        raise VerificationError("E_STALE", f"the answer is {age} ms old; {max_age_ms} are allowed")
