"""Unordered reads (§17): the shared vectors, and the transport among gateways in memory."""

import json
import random
from contextlib import suppress

import httpx

import byzantine
from byzantine import OwnRequest, Policy, VerificationError, VerifiedRead, verify_read
from counterfeit import CONTENT, Log
from test_vectors import VECTORS, outcome, received, with_bytes

READS = [json.loads(line) for line in (VECTORS / "reads.jsonl").read_bytes().splitlines()]
# Not read from its path: a transport would store reconfiguration proofs beside that.
POLICY = Policy.parse(READS[0]["policy"])
SERVERS = [f"http://r{replica}" for replica in range(4)]


def without_seen(*arguments, seen, **options):
    assert seen is None
    return verify_read(*arguments, **options)


def test_all_vectors_and_none_passes_for_a_logged_response():
    assert len(READS) >= 30
    for vector in READS:
        ending, result = outcome(vector, without_seen)
        assert ending == vector["expect"], vector["about"]
        assert result is None or result | vector["certified"] == result, vector["about"]
        assert outcome(vector)[0] != "verified", vector["about"]


def test_a_changed_proof_is_refused_and_raises_nothing_else():
    vector = READS[0]
    given = Policy.parse(vector["policy"]), received(vector)
    request = OwnRequest(**with_bytes(vector["request"]))
    genuine, chance = verify_read(*given, request).proof, random.Random(0)
    for _ in range(500):
        start = chance.randrange(len(genuine))
        insert = "".join(chance.choices("Aa0+/= \t\r\n\0%\u0663\ud800", k=chance.randrange(3)))
        proof = genuine[:start] + insert + genuine[start + chance.randrange(3) :]
        with suppress(VerificationError):
            assert verify_read(*given, request, proof=proof).proof == genuine


def client_of(serve, **options):
    transport = byzantine.Transport(SERVERS, POLICY, wire=httpx.MockTransport(serve), **options)
    return httpx.Client(transport=transport, base_url=SERVERS[0])


def serving_reads(log):
    async def serve(request):
        asked = request.headers.get("byzantine-read") == "1"
        return log.read(request) if asked else await log.serve(request)

    return serve


def is_unordered(response):
    assert response.content == CONTENT
    return isinstance(byzantine.receipt(response).verified, VerifiedRead)


def test_only_reads_under_a_random_key_ask_and_only_if_the_client_opts_in():
    serve = serving_reads(Log())
    with client_of(serve, unordered_reads=True) as client:
        assert is_unordered(client.get("/a"))
        assert not is_unordered(client.post("/a"))
        assert not is_unordered(client.get("/a", headers={"idempotency-key": "mine"}))
    with client_of(serve) as client:
        assert not is_unordered(client.get("/a", headers={"byzantine-read": "1"}))


def test_a_read_proof_that_was_not_asked_for_or_is_an_old_one_is_passed_over():
    for opted_in in (False, True):
        log, asked = Log(), []

        async def serve(request, log=log, asked=asked, opted_in=opted_in):
            asked.append(request.url.host)
            if len(asked) > 1:
                return await log.serve(request)
            if opted_in:
                request.headers["idempotency-key"] = "earlier"
            return log.read(request)

        with client_of(serve, unordered_reads=opted_in) as client:
            assert not is_unordered(client.get("/a"))
        assert len(set(asked)) == 2


def test_a_read_of_a_later_epoch_is_verified_after_the_reconfiguration_proof():
    log = Log()
    log.rotate_keys()
    with client_of(serving_reads(log), unordered_reads=True) as client:
        assert is_unordered(client.get("/a"))


def test_a_read_proof_beside_a_logged_proof_does_not_choose_the_epoch():
    log, sent = Log(), []
    log.rotate_keys()

    async def serve(request):
        response = await log.serve(request)
        if request.url.path == "/a":
            response.headers["byzantine-read-proof"] = "junk"
            sent.append(response.headers.multi_items())
        return response

    with client_of(serve) as client:
        assert not is_unordered(client.get("/a"))
    assert len(sent) == 1
    epochs = byzantine.Epochs(POLICY)
    epochs.extend(log.ends[0])
    saved = byzantine.ReceivedResponse(200, sent[0], CONTENT)
    assert epochs.policy_of(saved).origin == log.policy.origin
