"""One shop with a lying gateway goes through every failure, and no order is charged twice."""

from collections import Counter
from collections.abc import Callable
from pathlib import Path
from threading import Event

from json_server import Response, json_server
from stage import LIAR, PAGE_SIZE, Relay, Stage, WatchedProvider, kill, serving

from processes import PATIENCE


def test_each_order_is_charged_exactly_once(tmp_path: Path) -> None:
    provider = WatchedProvider()
    with serving(json_server(0, provider.respond)) as provider_url:
        stage = Stage(tmp_path, provider, provider_url)
        with stage.shop():
            orders = [forged_results_and_lists_change_nothing(stage)]
            orders += [the_worker_dies_before_it_posts_the_result(stage)]
            orders += replicas_and_the_worker_die_during_charges(stage)
            unposted = the_worker_dies_before_the_provider_responds(stage)
            stage.kill_all_replicas()
        with stage.shop():
            assert stage.state(unposted) == "pending"
            orders += [unposted, *a_page_of_failing_charges_blocks_no_other(stage)]
            orders += [an_old_charge_is_held_for_a_person(stage)]

            assert Counter(provider.charged()) == Counter(orders)
            for charge in provider.charges:
                order = stage.look_up(charge["order"])
                assert order["state"] == "paid"
                assert order["customer"] == stage.public_keys["customer"]
                assert all(order[it] == charge[it] for it in ("reference", "cents", "customer"))


def forged_results_and_lists_change_nothing(stage: Stage) -> str:
    order = stage.order()
    for signer in (None, "customer"):
        with stage.client(signer) as client:
            response = client.post(
                f"/charges/{order}/result",
                json={"state": "paid", "reference": "forged"},
                headers={"Byzantine-Client": stage.public_keys["worker"]} if not signer else {},
            )
        assert response.status_code == 403

    deceived = stage.one_pass("--gateway", stage.service.servers[LIAR])
    assert deceived.returncode == 1 and "no gateway sent a verified response" in deceived.stderr
    assert ": E_" in deceived.stderr, deceived.stderr
    stranger = stage.one_pass("--identity", stage.home / "customer.pem")
    assert stranger.returncode == 2 and "the shop refuses --identity" in stranger.stderr
    assert stage.provider.attempts == []
    assert stage.state(order) == "pending"
    return order


def the_worker_dies_before_it_posts_the_result(stage: Stage) -> str:
    """Afterwards, the gateway repeats the certified list in which the charge was pending."""
    provider, order, relay = stage.provider, stage.order(), Relay(stage.service.servers[0])
    with serving(relay) as relay_url:
        with stage.worker("--gateway", relay_url) as worker:
            worker.until("it posts", lambda: f"/charges/{order}/result" in relay.swallowed)
            kill(worker)
        assert order in provider.charged()
        assert stage.state(order) == "pending"

        assert stage.one_pass().returncode == 0
        assert provider.attempts.count(order) >= 2
        assert provider.charged().count(order) == 1
        with stage.client("worker") as client:
            second = client.post(f"/charges/{order}/result", json={"state": "declined"})
        assert second.status_code == 409

        relay.is_stale, attempts = True, len(provider.attempts)
        assert order.encode() in relay.last_list[2]
        deceived = stage.one_pass("--gateway", relay_url)
        assert len(provider.attempts) == attempts
        assert deceived.returncode == 1 and ": E_" in deceived.stderr, deceived.stderr
    return order


def replicas_and_the_worker_die_during_charges(stage: Stage) -> list[str]:
    """Each kill falls between a charge and its result. Replica 0 is the first primary."""
    provider, service, orders = stage.provider, stage.service, []
    release = hold_responses(provider)

    def during_a_charge(crash: Callable[[], None]) -> None:
        orders.append(order := stage.order())
        worker.until("the order is charged", lambda: order in provider.charged())
        crash()
        release(order)
        worker.until("the order is paid", lambda: stage.state(order) == "paid")

    with stage.worker() as worker, stage.worker() as rival:
        during_a_charge(lambda: stage.kill_app(1))
        service.wait_until_ready()
        during_a_charge(lambda: service.kill(0))
        service.wait_until_ready()
        during_a_charge(lambda: (kill(rival), stage.kill_app(LIAR), service.kill(3)))
    return orders


def the_worker_dies_before_the_provider_responds(stage: Stage) -> str:
    order, release = stage.order(), hold_responses(stage.provider)
    with stage.worker() as worker:
        worker.until("the order is charged", lambda: order in stage.provider.charged())
        kill(worker)
        release(order)
    return order


def a_page_of_failing_charges_blocks_no_other(stage: Stage) -> list[str]:
    provider = stage.provider
    failing = [stage.order() for _ in range(PAGE_SIZE)]
    last, declined = stage.order("kettle"), stage.order("samovar")

    def fail(order: str, charge: Callable[[], Response]) -> Response:
        response = charge()
        return ((409, 500, 503)[failing.index(order) % 3], {}) if order in failing else response

    provider.meddle = fail
    assert stage.one_pass().returncode == 1
    assert set(failing) <= set(provider.attempts)
    states = [stage.state(order) for order in (failing[0], last, declined)]
    assert states == ["pending", "paid", "declined"]

    provider.meddle = lambda _, charge: charge()
    assert stage.one_pass().returncode == 0
    assert provider.attempts.count(declined) == 1
    return [*failing, last]


def an_old_charge_is_held_for_a_person(stage: Stage) -> str:
    """The worker returns when the provider has forgotten the key of a charge that it made."""
    provider, order = stage.provider, the_worker_dies_before_the_provider_responds(stage)
    provider.retention = 0
    late = stage.one_pass("--max-age", 0.001)
    assert provider.charged().count(order) == 1
    assert late.returncode == 0 and f"{order}: held" in late.stderr, late.stderr

    with stage.client("worker") as person:
        assert person.get("/charges/pending").json()["charges"] == []
        assert [held["id"] for held in person.get("/charges/held").json()["charges"]] == [order]
        found = {"state": "paid", "reference": provider.charges[-1]["reference"]}
        assert person.post(f"/charges/{order}/result", json=found).status_code == 200
    return order


def hold_responses(provider: WatchedProvider) -> Callable[[str], None]:
    """The provider charges at once, and responds when the returned function names the order."""
    released: dict[str, Event] = {}

    def meddle(order: str, charge: Callable[[], Response]) -> Response:
        response = charge()
        released.setdefault(order, Event()).wait(PATIENCE)
        return response

    provider.meddle = meddle
    return lambda order: released.setdefault(order, Event()).set()
