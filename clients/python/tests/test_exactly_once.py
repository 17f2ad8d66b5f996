"""Payments while the sidecars that accept them are killed: none is lost, none runs twice."""

import random
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import httpx

import byzantine
from processes import FULL, PATIENCE, WALLET, byz_run

PAYMENTS, KILLS = (5_000, 14) if FULL else (120, 1)
THREADS = 16

# After more, `byz run` may give a sidecar up.
KILLS_OF_ONE = 4


class WatchedWire(httpx.AsyncHTTPTransport):
    """Knows where payments are under way, and how many were cut off after they had been sent."""

    def __init__(self, servers):
        super().__init__()
        self.servers, self.under_way, self.cut_off = servers, [], 0

    async def handle_async_request(self, request):
        if request.url.path != "/payments":
            return await super().handle_async_request(request)
        replica = self.servers.index(str(request.url).removesuffix("/payments"))
        self.under_way.append(replica)
        try:
            return await super().handle_async_request(request)
        except httpx.ReadError, httpx.RemoteProtocolError:
            self.cut_off += 1
            raise
        finally:
            self.under_way.remove(replica)


def test_none_lost_none_twice():
    with byz_run(*WALLET) as service:
        wire, start = WatchedWire(service.servers), time.monotonic()
        transport = byzantine.Transport(
            service.servers, service.policy, deadline=PATIENCE, wire=wire
        )
        with httpx.Client(transport=transport, base_url=service.servers[0]) as client:
            client.post("/accounts", json={"owner": "ada", "opening": 2 * PAYMENTS})
            client.post("/accounts", json={"owner": "bob", "opening": 0})
            with ThreadPoolExecutor(THREADS) as threads:
                payments = [threads.submit(pay, client) for _ in range(PAYMENTS)]
                kills = kill_meanwhile(service, wire, payments)
            assert sorted(payment.result() for payment in payments) == [*range(1, PAYMENTS + 1)]
            assert client.get("/accounts/bob").json()["balance"] == PAYMENTS
    assert kills and not transport.lies
    print(f"\n{PAYMENTS} payments in {time.monotonic() - start:.0f} s, none lost, none twice;")
    print(f"{kills} sidecars killed, {wire.cut_off} requests cut off, nobody blamed")


def pay(client):
    response = client.post("/payments", json={"from": "ada", "to": "bob", "amount": 1})
    return response.json()["to"]["balance"]


def kill_meanwhile(service, wire, payments):
    """Kills one that has a payment under way, at a random moment in each stretch of them."""
    killed, stretch = Counter(), PAYMENTS // KILLS
    for start in range(0, KILLS * stretch, stretch):
        for payment in payments[start + random.randrange(stretch // 2) :]:
            payment.result()
            accepting = [one for one in wire.under_way.copy() if killed[one] < KILLS_OF_ONE]
            if accepting:
                service.kill(victim := random.choice(accepting))
                killed[victim] += 1
                service.wait_until_ready()
                break
    return killed.total()
