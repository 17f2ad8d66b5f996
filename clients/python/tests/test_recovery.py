"""Recovery records (§15): a client follows only those that its policy accepts."""

import json
import random
import re

import pytest

import byzantine
from byzantine import Epochs, Policy, VerificationError
from byzantine._proof import Proof
from byzantine._text import sha256, to_base64
from counterfeit import Log
from test_epochs import IN_MEMORY, policy_file, read
from test_transport import Stage, anyio_backend, says  # noqa: F401
from test_vectors import VECTORS, outcome, received

VECTOR = json.loads(read("recovered.json"))
RECORD = Proof.parse(VECTOR["record"])
POLICY_TEXT = (VECTORS / "policy.txt").read_text(encoding="utf-8")


def accepting(text: str) -> str:
    return f"# accept-recovery {sha256(text).hex()}\n"


def record_of(text: str, leaf: str = RECORD.leaf) -> str:
    extra = to_base64(f"{leaf}\n{text}".encode())
    return re.sub("(?<=\nextra ).+", extra, VECTOR["record"])


def ending(comments: str, record: str) -> str:
    """`followed`, or the error's code."""
    epochs = Epochs(Policy.parse(VECTOR["policy"] + comments))
    try:
        epochs.extend(record)
    except VerificationError as error:
        assert str(epochs) == ""
        return error.code
    assert str(epochs) == record
    return "followed"


def assembled(chance: random.Random, parts) -> tuple[str, bool]:
    """A text of valid parts, of which at most one is invalid instead; and whether it is valid."""
    wrong = chance.choice([-1, -1, -1, *range(len(parts))])
    return "".join(chance.choice(part[i == wrong]) for i, part in enumerate(parts)), wrong < 0


def stage_of(log: Log, policy: Policy, **options) -> Stage:
    stage = Stage(policy=policy, **options)
    stage.log = log
    return stage


def test_the_responses_before_and_after_a_recovery_verify_once_it_is_accepted() -> None:
    words = r"^E_RECOVERED: .*lost its quorum.*operator.*# accept-recovery DIGEST"
    with pytest.raises(VerificationError, match=words) as caught:
        Epochs(Policy.parse(VECTOR["policy"])).extend(VECTOR["record"])
    assert VECTOR["digest"] not in str(caught.value)
    epochs = Epochs(Policy.parse(f"{VECTOR['policy']}# accept-recovery {VECTOR['digest']}"))
    with pytest.raises(VerificationError, match="E_ORIGIN"):
        epochs.policy_of(received(VECTOR["after"]))
    epochs.extend(VECTOR["record"])

    def verify(_, response, *arguments, **options):
        return byzantine.verify_saved(epochs.policy_of(response), response, *arguments, **options)

    for vector in (VECTOR["before"], VECTOR["after"]):
        assert outcome(vector, verify) == ("verified", vector["certified"])


def test_a_record_that_would_split_the_epochs_file_is_refused() -> None:
    record = re.sub("\n\n.+", "\n\nc2sp.org/tlog-proof@v1", VECTOR["record"], count=1)
    assert ending(accepting(RECORD.block), record) == "E_EPOCH"


LARGEST, LABEL = 2**63 - 1, "a" * 63
LONG_NAME = f"{LABEL}." * 4

# For each line of a batch leaf, values that are valid and values that are not.
LEAF_LINES = {
    "service": (
        ["a.b.c", "0.a--b.c.d", LONG_NAME[:253]],
        ["a.b", "a..c", "a.b.c.", "-a.b.c", "a.b-.c", f"a.b.a{LABEL}", LONG_NAME[:254]],
    ),
    "seq": ([LARGEST], ["01", LARGEST + 1]),
    "time": ([LARGEST], ["01", LARGEST + 1]),
    "batch": (["A" * 43 + "="], ["x", "AAAA", "A" * 42 + "B="]),
    "count": (["4294967295 4294967295"], ["4294967296 0", "0 4294967296", "00 0"]),
    "calls": ([LARGEST], ["01", LARGEST + 1]),
    "resolved": (
        ["0", "9 10", f"{LARGEST - 1} {LARGEST}", " ".join(map(str, range(1024)))],
        ["2 1", "1 1", "01", LARGEST + 1, " ".join(map(str, range(1025)))],
    ),
}


def skipping(record: str) -> str:
    """What becomes of a record in a file whose policy is of the next epoch."""
    epochs = Epochs(Policy.parse(VECTOR["policy"] + accepting(RECORD.block)))
    epochs.extend(VECTOR["record"])
    try:
        Epochs(epochs.current).load(record)
    except VerificationError as error:
        return error.code
    return "skipped"


@pytest.mark.parametrize("name", LEAF_LINES)
def test_the_leaf_of_a_record_must_be_a_batch_leaf_also_if_it_is_skipped(name) -> None:
    valid, invalid = LEAF_LINES[name]
    for value in valid + invalid:
        record = record_of(RECORD.block, re.sub(f"\n{name} .*", f"\n{name} {value}", RECORD.leaf))
        wanted = ("followed", "skipped") if value in valid else ("E_EPOCH", "E_EPOCH")
        assert (ending(accepting(RECORD.block), record), skipping(record)) == wanted, value


def test_a_record_that_is_skipped_has_at_most_64_kib() -> None:
    assert skipping(record_of("x" * 2**16 + RECORD.block)) == "E_EPOCH"


def test_only_a_comment_with_exactly_the_three_words_accepts() -> None:
    chance, digest, endings = random.Random(1), VECTOR["digest"], set()
    blanks = [" ", "\t", " \t "]
    parts = [
        (["", *blanks], ["# ", "#"]),
        (["#"], ["##", "#\u2028#", "#\f#"]),
        (blanks, ["", "\u00a0", "\v", " never "]),
        (["accept-recovery"], ["Accept-Recovery", "accept-recovery:"]),
        (blanks, ["", "\u2003", "\n# ", "\r# "]),
        ([digest], [digest.upper(), digest[1:], f"{digest}0", f"0{digest}"]),
        (["", *blanks, "\n", "\r", "\r\n"], [" x", "\f", "\x85", "\u2028", f" {digest}"]),
    ]
    for _ in range(150):
        comment, is_valid = assembled(chance, parts)
        endings.add(found := ending(comment, VECTOR["record"]))
        assert found == ("followed" if is_valid else "E_RECOVERED"), comment
    assert len(endings) == 2


def test_a_record_is_followed_only_if_its_line_is_well_formed_and_its_text_accepted() -> None:
    chance, endings = random.Random(2), set()
    line, origin, root = re.search(r"(?<=\n)recovered (\S+) \d+ (\S+).*", RECORD.block).group(
        0, 1, 2
    )
    one = f" {root}"
    parts = [
        (["", "later \u0141\n", "x\rrecovered y\n"], ["x\r", "x\u2028", " ", "recovered \n"]),
        (["recovered "], ["recovered  ", "recovered\t", "Recovered "]),
        ([f"{origin} "], [f"{origin}0 ", f"{origin}  ", ""]),
        (["0", "8", f"{2**63 - 1}"], ["", "08", "-1", "\u0668", f"{2**63}"]),
        ([one, one * 2, one * 32], ["", one * 33, f"{one[:-2]}B=", f" {root[4:]}"]),
        (["", "\nrecovered again"], [" ", "\r", "\u2028", " x"]),
    ]
    for _ in range(150):
        changed, is_valid = assembled(chance, parts)
        text = RECORD.block.replace(line, changed)
        accepted = chance.choice([text, RECORD.block])
        endings.add(found := ending(accepting(accepted), record_of(text)))
        well_formed = "followed" if accepted == text else "E_RECOVERED"
        assert found == (well_formed if is_valid else "E_EPOCH"), changed
    assert len(endings) == 3


def test_a_live_response_of_an_ended_epoch_is_refused_and_a_saved_one_verifies() -> None:
    vectors = [json.loads(line) for line in read("ended.jsonl").splitlines()]
    assert {vector["expect"] for vector in vectors} == {"verified", "E_EPOCH"}
    for vector in vectors:
        epochs = Epochs(Policy.parse(vector["policy"]))
        epochs.load(vector["epochs"])
        live, saved = (
            outcome(vector, verify, epochs.current)
            for verify in (byzantine.verify, byzantine.verify_saved)
        )
        assert live[0] == vector["expect"], vector["about"]
        assert saved == ("verified", vector["certified"]), vector["about"]


@pytest.mark.anyio
@pytest.mark.parametrize("rotates", [False, True])
async def test_lost_members_are_refused_without_an_epochs_file(rotates: bool) -> None:
    recovered, lost = Log([sha256("kept")]), Log([sha256("kept")])
    policy = Policy.parse(f"{POLICY_TEXT}{recovered.recover()}# recovery-ended-epoch 0")
    if rotates:
        lost.rotate_keys()
    stage = stage_of(lost, policy)
    with pytest.raises(byzantine.NoAnswer, match=r"E_EPOCH.*a recovery ended"):
        await stage.call()
    stage.log = recovered
    await stage.call()


def test_epochs_of_a_policy_without_the_acceptance_are_refused() -> None:
    with pytest.raises(ValueError, match="lacks a recovery"):
        Stage(policy=Policy.parse(POLICY_TEXT + accepting("")), epochs=Epochs(IN_MEMORY))
    ended = Policy.parse(f"{POLICY_TEXT}# recovery-ended-epoch 0")
    with pytest.raises(ValueError, match="lacks a recovery"):
        Stage(policy=ended, epochs=Epochs(IN_MEMORY))


@pytest.mark.anyio
async def test_a_client_stops_at_a_recovery_and_its_checkpoint_survives_it() -> None:
    stage = Stage(policy=IN_MEMORY)
    await stage.call()
    seen, acceptance = stage.transport.checkpoint, stage.log.recover()
    with pytest.raises(byzantine.Recovered, match=r"^E_RECOVERED.*operator") as caught:
        await stage.call()
    assert acceptance.split()[-1] not in str(caught.value)
    assert caught.value.key == stage.asked[-1].headers["idempotency-key"]
    assert (stage.transport.checkpoint, str(stage.transport.epochs)) == (seen, "")
    later = stage_of(stage.log, Policy.parse(POLICY_TEXT + acceptance), seen=seen)
    await later.call()
    assert later.transport.checkpoint.origin == stage.log.policy.origin != seen.origin


@pytest.mark.anyio
@pytest.mark.parametrize("grown", [0, 1, 5])
async def test_a_lost_checkpoint_is_reported(grown) -> None:
    earlier = Stage(policy=IN_MEMORY)
    await earlier.call(3)
    log, seen = earlier.log, earlier.transport.checkpoint
    del log.hashes[1:]
    policy = Policy.parse(POLICY_TEXT + log.recover())
    log.hashes += [sha256(f"{i}") for i in range(grown)]
    stage = stage_of(log, policy, seen=seen)
    with pytest.raises(byzantine.Forked, match=r"E_ROLLBACK.*recovered"):
        await stage.call()
    assert stage.transport.checkpoint == seen
    await stage_of(log, policy).call()


@pytest.mark.anyio
async def test_a_gateway_that_forges_a_recovery_is_passed_over_and_decides_nothing() -> None:
    forged = Log([sha256("forged")])
    forged.recover()
    policy = Policy.parse(POLICY_TEXT + accepting("another recovery"))
    stage = Stage(lambda _, request: forged.serve(request), *[says(503)] * 3, policy=policy)
    with pytest.raises(byzantine.NoAnswer, match="r0: E_RECOVERED") as caught:
        await stage.call()
    assert not isinstance(caught.value, byzantine.Recovered)
    del stage.faults[2]
    await stage.call()
    assert stage.transport.epochs.current == IN_MEMORY


@pytest.mark.anyio
async def test_a_record_with_the_checkpoint_of_the_proof_before_it_is_stored(tmp_path) -> None:
    log, path = Log(), tmp_path / "policy"
    log.rotate_keys()
    await stage_of(log, policy_file(tmp_path)).call()
    del log.hashes[1:]
    path.write_text(POLICY_TEXT + log.recover(log.ends[0]), encoding="utf-8")
    await stage_of(log, Policy.read(path)).call()
    assert (tmp_path / "policy.epochs").read_text(encoding="utf-8") == "".join(log.ends)
    log.rotate_keys()
    await stage_of(log, Policy.read(path)).call()
    assert Epochs(Policy.read(path)).current == log.policy
    with pytest.raises(VerificationError, match=r"E_RECOVERED.*policy\.epochs"):
        Epochs(policy_file(tmp_path))
