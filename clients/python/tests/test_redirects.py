"""A call that fails after a redirect, and its retry with the error's key."""

import httpx
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

import byzantine
from counterfeit import POLICY, Log
from test_transport import SERVERS, anyio_backend, is_page  # noqa: F401

CHAINS = {
    "read": [(303, "/receipt")],
    "write, read": [(307, "/new"), (303, "/receipt")],
    "writes": [(307, "/new"), (308, "http://r2/newer?")],
    "itself": [(307, "/pay"), (307, "/pay")],
    "cycle": [(307, "/new"), (307, "/pay")],
    "no host": [(307, "http:///new")],
}


class Shop:
    """Answers each new key with the next redirect, and loses the last response while `is_down`."""

    def __init__(self, chain, last_kind="app"):
        self.log, self.chain, self.last_kind = Log(), chain, last_kind
        self.ran, self.is_down = {}, True

    def client(self, kind, **options):
        wire = httpx.MockTransport(self.serve)
        return kind(SERVERS, POLICY, wire=wire, follow_redirects=True, deadline=600, **options)

    async def serve(self, request):
        if is_page(request):
            is_checkpoint = request.url.path.endswith("/checkpoint")
            return httpx.Response(404) if is_checkpoint else await self.log.serve(request)
        key = request.headers["idempotency-key"]
        self.ran.setdefault(key, request)
        if (step := list(self.ran).index(key)) < len(self.chain):
            status, location = self.chain[step]
            return await self.log.serve(request, "app", status, [("location", location)])
        if self.is_down:
            return httpx.Response(400)
        return await self.log.serve(request, self.last_kind)

    def writes(self):
        return [key for key, request in self.ran.items() if request.method == "POST"]


@pytest.mark.anyio
@pytest.mark.parametrize("signed", [False, True])
@pytest.mark.parametrize("own", [{}, {"idempotency-key": "until-9999999999999-own"}])
@pytest.mark.parametrize("chain", CHAINS)
async def test_a_retry_repeats_no_write(chain, own, signed):
    shop = Shop(CHAINS[chain])
    identity = Ed25519PrivateKey.generate() if signed else None
    client = shop.client(byzantine.AsyncClient, identity=identity)
    with pytest.raises(byzantine.NoAnswer) as raised:
        await client.post("/pay", headers=own)
    writes, shop.is_down = shop.writes(), False
    response = await client.post("/pay", headers={"idempotency-key": raised.value.key})
    assert (response.status_code, shop.writes(), raised.value.key) == (200, writes, writes[0])


@pytest.mark.parametrize("own", [{}, {"idempotency-key": "own"}])
def test_a_blocking_retry_repeats_no_write(own):
    shop = Shop(CHAINS["write, read"])
    with shop.client(byzantine.Client) as client:
        with pytest.raises(byzantine.NoAnswer) as raised:
            client.post("/pay", headers=own)
        shop.is_down = False
        response = client.post("/pay", headers={"idempotency-key": raised.value.key})
    first, _ = shop.writes()
    assert (response.status_code, raised.value.key) == (200, first)


@pytest.mark.anyio
async def test_a_request_that_redirects_to_itself_can_be_sent_again():
    shop = Shop(CHAINS["itself"])
    shop.is_down, client = False, shop.client(byzantine.AsyncClient)
    request = client.build_request("POST", "/pay", headers={"idempotency-key": "own"})
    for _ in range(2):
        assert len((await client.send(request)).history) == 2
    assert len(shop.writes()) == 3


@pytest.mark.anyio
async def test_a_derived_key_that_was_taken_is_an_error_with_the_first_key():
    shop = Shop([(307, "/new")], last_kind="reused")
    shop.is_down = False
    with pytest.raises(byzantine.KeyTaken) as raised:
        await shop.client(byzantine.AsyncClient).post("/pay")
    assert raised.value.key == shop.writes()[0]


@pytest.mark.anyio
async def test_the_read_after_a_write_has_a_random_key_and_can_be_unordered():
    shop = Shop(CHAINS["read"])
    shop.is_down = False
    await shop.client(byzantine.AsyncClient, unordered_reads=True).post("/pay")
    assert [it.headers.get("byzantine-read") for it in shop.ran.values()] == [None, "1"]
