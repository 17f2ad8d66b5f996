"""EXP3, and the file that keeps its state."""

import json
import math
import os
import random
import threading

import pytest
import regret
from console import UsageError
from exp3 import Draw, Exp3, bound
from state_file import StateFile


@pytest.mark.parametrize("adversary", regret.ADVERSARIES.values())
def test_regret_is_below_the_bound_and_round_robin_s_is_not(adversary):
    """`regret.py` does the same with 200 seeds."""
    limit = bound(regret.ROUNDS, regret.ARMS)
    assert round(limit) == 471
    assert regret.interval(regret.measure(Exp3.new(4), adversary, 8))[2] < limit
    assert regret.interval(regret.measure(regret.RoundRobin(), adversary, 3))[0] > limit


def test_a_loss_is_weighted_by_its_probability():
    state = Exp3.new(2).after(Draw(1, 0.5), 1)
    assert state == Exp3((0, 2), 1)
    assert state.probabilities()[1] == pytest.approx(1 / (1 + math.exp(math.sqrt(math.log(2)))))


def test_extreme_states_still_draw():
    assert Exp3.new(1).draw(random.Random(0)) == Draw(0, 1)
    assert Exp3((1e300, 1e12), 10**12).draw(random.Random(0)) == Draw(1, 1)


@pytest.fixture
def path(tmp_path):
    StateFile(tmp_path / "state", "app", "ab").save(Exp3((0.1, 7.0), 9))
    return tmp_path / "state"


def test_state_follows_the_names_and_not_their_order(path):
    assert StateFile(path, "app", "ba").load() == Exp3((7.0, 0.1), 9)
    for app, names in (("other", "ab"), ("app", "abc"), ("app", "a")):
        with pytest.raises(UsageError, match=r"is for the app 'app' .* --state"):
            StateFile(path, app, names).load()


def test_a_damaged_state_is_refused(path):
    text = path.read_text().strip()
    damaged = [text[:end] for end in range(len(text))] + ["[" * 100_000, "[]"]
    damaged += [text.replace("7.0", it) for it in ("NaN", "Infinity", "-1", '"7"', "9" * 400)]
    damaged += [json.dumps(json.loads(text) | {"rounds": it}) for it in (-1, 0.5, 10**400)]
    for one in damaged:
        path.write_text(one)
        with pytest.raises(UsageError, match="is not an agent's state"):
            StateFile(path, "app", "ab").load()


def test_a_failed_write_leaves_the_old_state(path, monkeypatch):
    def full(_):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(os, "fsync", full)
    with pytest.raises(UsageError, match="No space left"):
        StateFile(path, "app", "ab").save(Exp3.new(2))
    assert StateFile(path, "app", "ab").load().rounds == 9


def test_concurrent_agents_lose_no_round(path):
    def play():
        file = StateFile(path, "app", "ab")
        for _ in range(10):
            with file.locked():
                file.save(file.load().after(Draw(0, 1), 0))

    threads = [threading.Thread(target=play) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert StateFile(path, "app", "ab").load().rounds == 49
