"""The shop's rules, without replicas."""

import json
import secrets
import sqlite3
from email.message import Message

import httpx
import orders
import pytest
from json_server import MAX_BODY_BYTES, Document, Refusal, Request, json_server
from shop import Shop
from stage import serving

PAID = {"state": "paid", "reference": "ch_1"}
DECLINED, HELD = {"state": "declined"}, {"state": "held"}


@pytest.fixture
def shop() -> Shop:
    return Shop(orders.Orders(":memory:"), "worker")


def call(shop: Shop, signer: str | None, path: str, body: object = None, **query: str) -> Document:
    headers = Message()
    headers["Byzantine-Seed"], headers["Byzantine-Time"] = secrets.token_hex(32), "1000"
    if signer:
        headers["Byzantine-Client"] = signer
    method = "GET" if body is None else "POST"
    return shop.respond(Request(method, path, query, headers, json.dumps(body).encode()))[1]


def refusal(shop: Shop, signer: str | None, path: str, body: object = None, **query: str) -> int:
    with pytest.raises(Refusal) as raised:
        call(shop, signer, path, body, **query)
    return raised.value.status


def place(shop: Shop) -> str:
    return call(shop, "customer", "/orders", {"item": "tea"})["id"]


def test_an_unsigned_copy_of_an_order_records_no_charge(shop: Shop) -> None:
    assert refusal(shop, None, "/orders", {"item": "tea"}) == 403
    assert call(shop, "worker", "/charges/pending")["charges"] == []


def test_no_order_is_stored_without_its_charge() -> None:
    store = orders.Orders(":memory:")
    with pytest.raises(sqlite3.IntegrityError):
        store.place("a", "customer", "tea", None, 0)
    assert store.place("a", "customer", "tea", 450, 0)["number"] == 1


def test_a_full_shop_refuses_orders(shop: Shop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(orders, "MAX_ORDERS", 1)
    place(shop)
    assert refusal(shop, "customer", "/orders", {"item": "tea"}) == 507
    assert len(call(shop, "worker", "/charges/pending")["charges"]) == 1


def test_results_between_two_pages_skip_no_charge(shop: Shop) -> None:
    placed = [place(shop) for _ in range(2 * orders.MAX_PAGE_SIZE)]
    first = call(shop, "worker", "/charges/pending")
    call(shop, "worker", f"/charges/{placed[0]}/result", PAID)
    second = call(shop, "worker", "/charges/pending", after=str(first["next"]))
    assert [charge["id"] for charge in first["charges"] + second["charges"]] == placed
    assert len(first["charges"]) == orders.MAX_PAGE_SIZE and second["next"] is None


@pytest.mark.parametrize("results", [[PAID], [DECLINED], [HELD, PAID], [HELD, DECLINED]])
def test_a_final_result_is_accepted_once(shop: Shop, results: list[Document]) -> None:
    order = place(shop)
    for result in results:
        final = call(shop, "worker", f"/charges/{order}/result", result)
        assert final["state"] == result["state"]
    for late in (PAID, DECLINED, HELD):
        assert refusal(shop, "worker", f"/charges/{order}/result", late) == 409
    assert call(shop, None, f"/orders/{order}") == final


def test_bad_input_is_refused(shop: Shop) -> None:
    order = place(shop)
    for body in ([], {}, {"item": []}, {"item": "coffee"}):
        assert refusal(shop, "customer", "/orders", body) == 400
    for body in ({"state": []}, {"state": "pending"}, {"state": "paid"}, PAID | {"reference": ""}):
        assert refusal(shop, "worker", f"/charges/{order}/result", body) == 400
    for after in ("-1", "x", "²", "9" * 19):
        assert refusal(shop, "worker", "/charges/pending", after=after) == 400
    assert refusal(shop, "worker", "/charges/none/result", PAID) == 404


def test_a_long_body_is_refused(shop: Shop) -> None:
    with serving(json_server(0, shop.respond)) as url:
        body = b" " * (1000 * MAX_BODY_BYTES)
        response = httpx.post(f"{url}/orders", content=body, timeout=None, trust_env=False)
    assert response.status_code == 413
