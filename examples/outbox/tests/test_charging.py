"""The worker's decisions about one charge, and its command line."""

import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from threading import Event

import httpx
import pytest
import worker
from charging import MAX_CLOCK_SKEW_MS, Charge, Charger, Result, TryAgain
from json_server import Response, json_server
from stage import WatchedProvider, serving

from processes import PATIENCE

HOUR_MS = 60 * 60 * 1000


@pytest.fixture
def provider() -> WatchedProvider:
    return WatchedProvider()


@pytest.fixture
def charger(provider: WatchedProvider) -> Iterator[Charger]:
    with (
        serving(json_server(0, provider.respond)) as url,
        httpx.Client(base_url=url, timeout=PATIENCE, trust_env=False) as client,
    ):
        yield Charger(client, "shop.default.cluster.local", HOUR_MS)


def charge(age_ms: int = 0) -> Charge:
    return Charge("order", "customer", 450, time.time_ns() // 1_000_000 - age_ms)


def test_the_key_depends_on_the_service_and_the_charge(charger: Charger) -> None:
    other_service, other_charge = replace(charger, service="other"), replace(charge(), id="other")
    keys = {charger.key(charge()), other_service.key(charge()), charger.key(other_charge)}
    assert len(keys) == 3


@pytest.mark.parametrize("status", [200, 400, 401, 409, 422, 429, 500, 503])
def test_an_unclear_response_is_no_result(
    charger: Charger, provider: WatchedProvider, status: int
) -> None:
    provider.meddle = lambda *_: (status, {})
    with pytest.raises(TryAgain, match=str(status)):
        charger.perform(charge(), 0)


def test_a_timeout_is_no_result(charger: Charger, provider: WatchedProvider) -> None:
    timed_out = Event()

    def hang(_: str, perform: Callable[[], Response]) -> Response:
        response = perform()
        timed_out.wait(PATIENCE)
        return response

    provider.meddle, charger.provider.timeout = hang, httpx.Timeout(PATIENCE, read=0.01)
    with pytest.raises(TryAgain, match="ReadTimeout"):
        charger.perform(charge(), 0)
    timed_out.set()
    charger.provider.timeout = httpx.Timeout(PATIENCE)
    assert charger.perform(charge(), 0) == Result("paid", "ch_1")
    assert provider.charged() == ["order"]


def test_either_clock_can_make_a_charge_too_old(
    charger: Charger, provider: WatchedProvider
) -> None:
    old, new = charge(HOUR_MS + 1), charge()
    assert charger.perform(old, old.created_ms) == Result("held")
    assert charger.perform(new, new.created_ms + HOUR_MS + 1) == Result("held")
    assert provider.attempts == []


def test_a_charge_from_the_future_waits(charger: Charger, provider: WatchedProvider) -> None:
    with pytest.raises(TryAgain, match="check the clocks"):
        charger.perform(charge(-2 * MAX_CLOCK_SKEW_MS), 0)
    assert provider.attempts == []


@pytest.mark.parametrize(
    ("option", "value", "remedy"),
    [
        ("--gateway", "localhost:1", "give http(s)://"),
        ("--provider", "http://host:port", "give http(s)://"),
        ("--policy", __file__, "name the service's file"),
        ("--identity", __file__, "byz keygen --client"),
        ("--identity", f"{__file__}.none", "byz keygen --client"),
        ("--max-age", "nan", "give more than 0"),
        ("--interval", "0", "give more than 0"),
    ],
)
def test_a_bad_argument_names_the_next_step(
    option: str, value: str, remedy: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit, match="2"):
        worker.command_line().parse_args([option, value])
    assert remedy in capsys.readouterr().err
