"""Following epochs (§15): the shared vectors, and gateways that do their worst."""

import json
from dataclasses import replace
from pathlib import Path

import anyio
import httpx
import pytest

import byzantine
from byzantine import Epochs, Policy, VerificationError
from counterfeit import POLICY, Log
from test_transport import SERVERS, Stage, anyio_backend, endless, says, silent  # noqa: F401
from test_vectors import VECTORS, outcome, received

IN_MEMORY = replace(POLICY, path=None)


def read(name: str) -> str:
    return (VECTORS / "epochs" / name).read_bytes().decode()


@pytest.mark.parametrize(
    ("name", "least", "method", "member"),
    [
        ("proofs.json", 30, Epochs.extend, "proof"),
        ("files.json", 10, Epochs.load, "epochs"),
        ("recoveries.json", 22, Epochs.load, "epochs"),
    ],
)
def test_the_vectors_lead_to_their_policy_or_are_refused(name, least, method, member) -> None:
    vectors = json.loads(read(name))
    assert len(vectors) >= least
    for vector in vectors:
        epochs = Epochs(Policy.parse(vector["policy"]))
        try:
            method(epochs, vector[member])
        except VerificationError as error:
            assert error.code == vector["expect"], vector["about"]
        else:
            assert not vector["expect"].startswith("E_"), vector["about"]
            assert epochs.current == Policy.parse(vector["expect"]), vector["about"]


def test_the_first_policy_verifies_a_saved_response_of_each_epoch() -> None:
    epochs, vectors = Epochs(IN_MEMORY), json.loads(read("responses.json"))
    with pytest.raises(VerificationError, match=r"E_ORIGIN.*end of epoch 0.*gateway"):
        epochs.policy_of(received(vectors[1]))
    epochs.load(read("policy.epochs"))
    assert (str(epochs), len(vectors)) == (read("policy.epochs"), 6)

    def verify(_, response, *arguments, **options):
        return byzantine.verify_saved(epochs.policy_of(response), response, *arguments, **options)

    for vector in vectors:
        assert outcome(vector, verify) == ("verified", vector["certified"])
    with pytest.raises(VerificationError, match="older than the policy"):
        Epochs(epochs.current).policy_of(received(vectors[1]))


def on_epochs(fault):
    return lambda log, request: (fault if "/epoch/" in request.url.path else Log.serve)(
        log, request
    )


def serves_end_of(epoch: int):
    return lambda log, request: says(200, text=log.ends[epoch])(log, request)


def policy_file(directory: Path) -> Policy:
    (directory / "policy").write_bytes((VECTORS / "policy.txt").read_bytes())
    return Policy.read(directory / "policy")


@pytest.mark.anyio
@pytest.mark.parametrize("linked", [False, True])
async def test_a_transport_follows_five_epochs_and_stores_their_proofs(tmp_path, linked) -> None:
    policy, stored = policy_file(tmp_path), tmp_path / "policy.epochs"
    stage = Stage(linked=linked, policy=policy)
    await stage.call()
    for epoch in range(1, 6):
        stage.log.rotate_keys()
        async with anyio.create_task_group() as calls:
            for _ in range(4):
                calls.start_soon(stage.call)
        assert f"/{epoch}-" in stage.transport.checkpoint.origin
    assert stage.transport.lies == []
    assert stored.read_text(encoding="utf-8") == "".join(stage.log.ends)
    assert sorted(path.name for path in tmp_path.iterdir()) == ["policy", "policy.epochs"]

    later = Stage(*[on_epochs(says(404))] * 4, policy=policy, seen=stage.transport.checkpoint)
    later.log = stage.log
    await later.call()
    stored.write_text(stage.log.ends[0] + stage.log.ends[2], encoding="utf-8")
    with pytest.raises(VerificationError, match=r"E_EPOCH.*policy\.epochs"):
        byzantine.Transport(SERVERS, policy)


@pytest.mark.anyio
async def test_a_transport_works_from_memory_if_it_cannot_store(tmp_path, caplog) -> None:
    stage = Stage(epochs=Epochs(POLICY, tmp_path / "missing/epochs"))
    for _ in range(2):
        stage.log.rotate_keys()
        await stage.call()
    assert caplog.text.count("cannot write") == 1


LIES = {
    "skips": (serves_end_of(1), "E_EPOCH"),
    "replays": (serves_end_of(0), "E_EPOCH"),
    "withholds": (says(404), "E_ORIGIN"),
    "floods": (endless(bytes(1 << 20), 0), "exceeds 65536 bytes"),
    "drips": (endless(b"x", 1), "no response in time"),
    "silent": (silent, "no response in time"),
}


@pytest.mark.anyio
@pytest.mark.parametrize("name", LIES)
async def test_gateways_that_lie_about_epochs_neither_move_nor_stall_a_client(name) -> None:
    lie, words = LIES[name]
    stage = Stage(*[on_epochs(lie)] * 4, policy=IN_MEMORY)
    for _ in range(2):
        stage.log.rotate_keys()
    with pytest.raises(byzantine.NoAnswer, match=words):
        await stage.call()
    assert str(stage.transport.epochs) == (stage.log.ends[0] if name == "replays" else "")
    del stage.faults[2]
    await stage.call()
    assert stage.transport.epochs.current == stage.log.policy


@pytest.mark.anyio
async def test_a_response_of_an_ended_epoch_is_refused_but_is_no_lie() -> None:
    stage, retired = Stage(policy=IN_MEMORY), Log()
    stage.log.rotate_keys()
    await stage.call()
    stage.faults = dict.fromkeys(range(4), lambda _, request: retired.serve(request))
    with pytest.raises(byzantine.NoAnswer, match="which has ended"):
        await stage.call()
    del stage.faults[1]
    await stage.call(4)
    assert stage.transport.lies == []


@pytest.mark.anyio
async def test_a_fork_is_detected_across_epochs() -> None:
    stage = Stage(policy=IN_MEMORY)
    await stage.call()
    stage.log.hashes[0] = bytes(32)
    stage.log.rotate_keys()
    with pytest.raises(byzantine.Forked):
        await stage.call()


@pytest.mark.anyio
async def test_a_longer_deadline_outlasts_a_pause() -> None:
    end = anyio.current_time() + 120

    async def paused(log: Log, request: httpx.Request) -> httpx.Response:
        waiting = httpx.Response(503, headers={"retry-after": "1"})
        return waiting if anyio.current_time() < end else await log.serve(request)

    stage = Stage(*[paused] * 4, deadline=150)
    await stage.call()
    assert anyio.current_time() <= end + 2
    assert len(stage.asked) < 4 * 130
    assert len({request.headers["idempotency-key"] for request in stage.asked}) == 1
