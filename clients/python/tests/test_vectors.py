"""The verifier ends as every vector of crates/proof/vectors says (§13)."""

import json
import random
from base64 import b64decode
from contextlib import suppress

from byzantine import (
    Checkpoint,
    OwnRequest,
    Policy,
    ReceivedResponse,
    VerificationError,
    VerifiedLegacy,
    verify,
    verify_saved,
)
from processes import FULL, REPOSITORY

VECTORS = REPOSITORY / "crates/proof/vectors"


def test_all_vectors():
    texts = [path.read_bytes() for path in sorted(VECTORS.glob("*.json"))]
    texts += (VECTORS / "generated.jsonl").read_bytes().splitlines()
    for vector in map(json.loads, texts):
        assert outcome(vector) == (vector["expect"], vector["certified"]), vector["about"]
    assert len(texts) >= 500
    print(f"\n{len(texts)} vectors: the same verdict, error name and certified answer")


def test_legacy_proofs_verify_when_saved_and_are_refused_otherwise() -> None:
    def marked(*arguments, **options) -> VerifiedLegacy:
        verified = verify_saved(*arguments, **options)
        assert isinstance(verified, VerifiedLegacy)
        assert set(verified.unchecked).isdisjoint(verified.covered)
        return verified

    texts = [path.read_bytes() for path in sorted(VECTORS.glob("legacy/*.json"))]
    texts += (VECTORS / "legacy/edges.jsonl").read_bytes().splitlines()
    assert len(texts) >= 80
    for vector in map(json.loads, texts):
        ending, result = outcome(vector, marked)
        assert ending == vector["expect"], vector["about"]
        if result:
            assert result | (vector["certified"] or {}) == result, vector["about"]
            assert outcome(vector) == ("E_LEAF", None), vector["about"]


def test_current_proofs_end_alike_when_saved() -> None:
    for path in VECTORS.glob("*.json"):
        vector = json.loads(path.read_bytes())
        assert outcome(vector, verify_saved) == (vector["expect"], vector["certified"]), path


def test_a_changed_proof_is_refused_and_raises_nothing_else():
    vector = json.loads((VECTORS / "transfer.json").read_bytes())
    policy, response = Policy.parse(vector["policy"]), received(vector)
    genuine, chance = verify(policy, response).proof, random.Random(0)
    for _ in range(50_000 if FULL else 1_000):
        start = chance.randrange(len(genuine))
        insert = "".join(chance.choices("Aa0+/= \t\r\n\0%—\u0663\ud800", k=chance.randrange(3)))
        proof = genuine[:start] + insert + genuine[start + chance.randrange(3) :]
        with suppress(VerificationError):
            assert verify(policy, response, proof=proof).proof == genuine


def outcome(vector, verify=verify, policy=None):
    request, seen = vector["request"], vector["seen"]
    try:
        verified = verify(
            policy or Policy.parse(vector["policy"]),
            received(vector),
            request and OwnRequest(**with_bytes(request)),
            seen=seen and (Checkpoint.parse(seen["checkpoint"]), [*map(b64decode, seen["path"])]),
            **{name: vector[name] for name in ("proof", "max_age_ms", "now_ms")},
        )
    except VerificationError as error:
        return error.code, None
    return "verified", certified(verified)


def received(vector):
    return ReceivedResponse(**with_bytes(vector["response"]), redirected=vector["redirected"])


def with_bytes(message):
    return message | {"body": message["body"].encode("latin-1")}


def certified(verified):
    return {
        "leaf": verified.leaf.text,
        "fields": [list(field) for field in verified.fields],
        "body": verified.body.decode("latin-1"),
        "position": verified.position,
        "checkpoint": str(verified.checkpoint),
        "signers": list(verified.signers),
        "freshness": verified.freshness,
        "unchecked": list(verified.unchecked),
    }
