"""One round of the agent, and what it reads. `cargo xtask demo index` runs it against services."""

import random
from dataclasses import replace

import calls
import pytest
from agent import Agent
from calls import Certified, Failure, Offer, parse_complaints, parse_offer
from console import UsageError
from exp3 import Exp3
from pins import read_pins
from state_file import StateFile

from counterfeit import POLICY
from processes import REPOSITORY

CHECK = [str(REPOSITORY / "examples/index/factor/check.py")]
OFFER = {"id": "0" * 64, "policy": POLICY.path.read_text(), "gateways": ["http://a"]}
PINS = '[a]\npolicy = "a.policy"\ngateways = ["http://a"]\n'


class Listing:
    name = "a"

    def __init__(self):
        self.complaints = []

    def best(self, app):
        return Offer(OFFER["id"], POLICY, [])

    def complain(self, provider, response):
        self.complaints.append(response.checkpoint)


@pytest.fixture
def agent(tmp_path):
    state = StateFile(tmp_path / "state", "factor", "a")
    return Agent([Listing()], state, "factor", CHECK, 120, random.Random(0))


@pytest.fixture
def provider(monkeypatch):
    def behave(outcome):
        def call(*_):
            if isinstance(outcome, BaseException):
                raise outcome
            return Certified(*outcome, "checkpoint", "")

        monkeypatch.setattr(calls, "call", call)

    return behave


@pytest.mark.parametrize(
    ("outcome", "loss", "complaints"),
    [
        ((200, b"[7, 13]"), 0, 0),
        ((200, b"[91]"), 1, 1),
        ((200, b"[7, 11]"), 1, 1),
        ((200, b"\xff"), 1, 1),
        ((502, b"[7, 13]"), 1, 1),
        (Failure("no proof \x1b[2J\nindex a: loss 0"), 1, 0),
    ],
)
def test_only_a_checked_response_wins_a_round(agent, provider, capsys, outcome, loss, complaints):
    provider(outcome)
    assert agent.play("/91") == (None if loss else b"[7, 13]")
    assert agent.state.load() == Exp3((loss,), 1)
    assert len(agent.indexes[0].complaints) == complaints
    [line] = capsys.readouterr().err.splitlines()
    assert f"(00000000): loss {loss}" in line and line.isprintable()


def test_a_round_that_crashes_the_agent_is_lost(agent, provider):
    provider(MemoryError())
    with pytest.raises(MemoryError):
        agent.play("/91")
    assert agent.state.load() == Exp3((1,), 1)


def test_a_missing_check_blames_no_index(agent, provider, tmp_path):
    provider((200, b"[7, 13]"))
    with pytest.raises(UsageError, match="fix --check"):
        replace(agent, check=[str(tmp_path / "missing")]).play("/91")
    assert agent.state.load() == Exp3.new(1)


def test_a_malformed_listing_or_record_is_refused():
    assert parse_offer({"providers": [OFFER]}).policy == POLICY
    edits = [{"id": "../reports"}, {"policy": 1}, {"gateways": []}, {"gateways": [1]}]
    edits.append({"gateways": ["http://a"] * 33})
    for listing in (None, [], {"providers": "a"}, *({"providers": [OFFER | it]} for it in edits)):
        with pytest.raises(ValueError, match="malformed"):
            parse_offer(listing)
    for complaints in ([], {"a": 1}, {str(number): "" for number in range(65)}):
        with pytest.raises(ValueError, match="malformed"):
            parse_complaints({"complaints": complaints})


@pytest.mark.parametrize("gateway", ["", "ftp://a", "http://a/path", "http://a:x", "http://\0"])
def test_a_malformed_gateway_is_a_loss(gateway):
    with pytest.raises(Failure):
        calls.call(Offer(OFFER["id"], POLICY, [gateway]), "/91", 1)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_pins_may_be_saved_as_on_windows(tmp_path, encoding):
    (path := tmp_path / "indexes.toml").write_text(PINS, encoding, newline="\r\n")
    [pin] = read_pins(path)
    assert (pin.name, pin.policy, pin.gateways) == ("a", tmp_path / "a.policy", ("http://a",))


def test_a_misspelled_key_is_named(tmp_path):
    (path := tmp_path / "indexes.toml").write_text(PINS.replace("gateways", "gateway"))
    with pytest.raises(UsageError, match="unknown key 'gateway'"):
        read_pins(path)


def test_malformed_pins_are_refused_with_an_example(tmp_path):
    path = tmp_path / "indexes.toml"
    edits = [('["http://a"]', it) for it in ('"http://a"', "[]", "[1]", "[" * 100_000)]
    edits.append(("a.policy", ""))
    for text in ("", "a = 1", PINS + "x = 1", PINS * 2, *(PINS.replace(*it) for it in edits)):
        path.write_text(text)
        with pytest.raises(UsageError, match="one table for each index"):
            read_pins(path)
