"""The cases that all clients share, and random redirects behind a gateway that runs ahead."""

import asyncio
import json
import random

import httpx
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

import byzantine
from byzantine._reconfiguration import _policy_of
from byzantine._request import parse_key
from byzantine._text import sha256
from counterfeit import CONTENT, POLICY, Log, membership_of
from processes import REPOSITORY
from test_transport import SERVERS, anyio_backend, is_page  # noqa: F401

CASES = json.loads((REPOSITORY / "clients/cases.json").read_text())
KEYED = {"idempotency-key": CASES["key"]}


def each(kind, name=lambda case: case["about"]):
    return pytest.mark.parametrize("case", CASES[kind], ids=name)


def key_of(request):
    return parse_key(request.headers["idempotency-key"])


class Service:
    """Runs each key once. `app` gives the status and the fields for a path."""

    def __init__(self, app):
        self.log, self.app, self.sent, self.responses = Log(), app, [], {}

    def client(self, kind=byzantine.Client, servers=SERVERS, **options):
        wire = httpx.MockTransport(self.gateway)
        options |= {"wire": wire, "follow_redirects": True, "deadline": 600}
        return kind(servers, self.log.policy, **options)

    async def gateway(self, request):
        if request.url.path.endswith(("/checkpoint", "/refused")):
            return httpx.Response(404 if is_page(request) else 400)
        if is_page(request):
            return await self.log.serve(request)
        self.sent.append(request)
        return await self.order(request)

    async def order(self, request):
        if (key := key_of(request)) not in self.responses:
            self.responses[key] = await self.log.serve(request, "app", *self.app(request.url.path))
        first = self.responses[key]
        return httpx.Response(first.status_code, headers=first.headers, content=CONTENT)


def redirecting(path):
    _, status, *rest = path.split("/")
    return (int(status), [("location", "/" + "/".join(rest))]) if status else (200, [])


@each("redirects", lambda case: f"{case['method']} {case['path']}")
def test_the_keys_after_a_redirect(case):
    service = Service(redirecting)
    identity = Ed25519PrivateKey.generate() if case.get("signed") else None
    with service.client(identity=identity) as client:
        client.request(case["method"], case["path"], headers=KEYED)
    sent = [f"{request.method} {key_of(request)}" for request in service.sent]
    assert sent == [f"{case['method']} {CASES['key']}", *case.get("python", case["then"])]


@each("failures")
@pytest.mark.parametrize("headers", [{}, KEYED])
def test_an_error_has_the_first_key(case, headers):
    service = Service(lambda _: (case["status"], [("location", case["location"])]))
    with service.client() as client, pytest.raises((httpx.HTTPError, httpx.InvalidURL)) as raised:
        client.post("/pay", headers=headers)
    assert raised.value.key == service.sent[0].headers["idempotency-key"]


@each("early")
def test_a_read_that_ran_before_its_redirect_is_repeated(case):
    class Hasty(Service):
        async def order(self, request):
            if request.method == "POST":
                key = sha256(f"byzantine-redirect/v1\n{CASES['key']}\n").hex()
                headers = {**request.headers, "idempotency-key": f'"{key}"'}
                await super().order(httpx.Request("GET", "http://r0/", headers=headers))
            return await super().order(request)

    service = Hasty(redirecting)
    if case["replicas"] == 1:
        alone = membership_of(0).replace("faults 1\nquorum 3", "faults 0\nquorum 1")
        service.log.policy = _policy_of(alone.partition("replica 1")[0])
    with service.client(servers=SERVERS[: case["servers"]]) as client:
        assert client.post("/303", headers=KEYED).status_code == 200
    assert [it.status_code for it in service.responses.values()] == [200, 303, 200]


@each("codings")
def test_a_content_coding(case):
    async def coded(request):
        headers = {**(await Log().serve(request)).headers, "content-encoding": case["coding"]}
        body = httpx.ByteStream(bytes.fromhex(case["body"]))
        return httpx.Response(200, headers=headers, stream=body)

    with byzantine.Client(SERVERS, POLICY, wire=httpx.MockTransport(coded), deadline=600) as client:
        if case["verifies"]:
            assert client.get("/").text == CASES["content"]
        else:
            with pytest.raises(byzantine.NoAnswer, match="E_BODY"):
                client.get("/")


def test_errors_of_httpx_and_of_hooks_have_the_key():
    def interrupt(_):
        raise KeyboardInterrupt

    def mislabel(response):
        response.headers["content-encoding"] = "gzip"

    for error, hook in [
        (httpx.DecodingError, mislabel),
        (httpx.HTTPStatusError, httpx.Response.raise_for_status),
        (KeyboardInterrupt, interrupt),
    ]:
        service = Service(lambda _: (500, []))
        client = service.client(event_hooks={"response": [hook]})
        with client, pytest.raises(error) as raised:
            client.post("/pay")
        assert raised.value.key == service.sent[0].headers["idempotency-key"]


def expire(_):
    raise RuntimeError("the token has expired")


def test_an_error_before_the_send_has_the_key_of_the_caller():
    client = Service(redirecting).client(event_hooks={"request": [expire]})
    with client, pytest.raises(RuntimeError) as raised:
        client.post("/", headers=KEYED)
    assert parse_key(raised.value.key) == CASES["key"]


@pytest.mark.parametrize("path", ["/refused", "http://elsewhere.invalid/"])
@pytest.mark.parametrize("where", ["hook", "auth"])
def test_a_second_call_that_fails_reports_the_key_of_the_write(where, path):
    class Flow(httpx.Auth):
        def auth_flow(self, request):
            yield request
            yield httpx.Request("GET", request.url.join(path), headers=KEYED)

    def hook(_):
        with Service(redirecting).client() as other:
            other.get(path, headers=KEYED)

    service = Service(redirecting)
    options = {"auth": Flow()} if where == "auth" else {"event_hooks": {"response": [hook]}}
    with service.client(**options) as client, pytest.raises(httpx.HTTPError) as raised:
        client.post("/")
    assert raised.value.key == service.sent[0].headers["idempotency-key"]
    assert raised.value.__notes__[-1].endswith(raised.value.key)


@pytest.mark.parametrize("path", ["/", "/303"])
def test_a_request_that_is_sent_again_forgets_its_random_key(path):
    with Service(redirecting).client() as client:
        request = client.build_request("POST", path)
        client.send(request)
        client.event_hooks = {"request": [expire]}
        with pytest.raises(RuntimeError) as raised:
            client.send(request)
    assert not hasattr(raised.value, "key")


def test_a_redirect_that_is_followed_by_hand_keeps_the_first_key():
    service = Service(redirecting)
    with service.client() as client:
        response = client.send(client.build_request("POST", "/307"), follow_redirects=False)
        client.send(request := response.next_request)
        client.event_hooks = {"request": [expire]}
        with pytest.raises(RuntimeError) as raised:
            client.send(request)
    assert raised.value.key == service.sent[0].headers["idempotency-key"]


def test_a_bare_transport_reports_the_key_for_another_host():
    service = Service(lambda _: (303, [("location", "http://elsewhere.invalid/")]))
    transport = byzantine.Transport(SERVERS, POLICY, wire=httpx.MockTransport(service.gateway))
    client = httpx.Client(transport=transport, follow_redirects=True, trust_env=False)
    with client, pytest.raises(httpx.UnsupportedProtocol) as raised:
        client.post(f"{SERVERS[0]}/pay")
    assert raised.value.key == service.sent[0].headers["idempotency-key"]


class Chain(Service):
    """Redirects from /0 to /1 and on. The gateway runs some hops early, under derived keys."""

    def __init__(self, seed):
        super().__init__(self.run)
        choose = self.choose = random.Random(seed).choice
        self.statuses = [choose([301, 302, 303, 307, 308]) for _ in range(choose([1, 2, 3, 4]))]
        self.methods = [choose(["POST", "POST", "PUT", "DELETE", "GET"])]
        for status in self.statuses:
            last = self.methods[-1]
            becomes_get = status in (302, 303) or (status, last) == (301, "POST")
            self.methods.append("GET" if becomes_get else last)
        self.early = [hop for hop in range(1, len(self.methods)) if choose([True, False])]
        self.end = choose(["page"] * 3 + ["cancel", "http://elsewhere.invalid/", "http://a:b/"])
        self.log.offers, self.ran, self.task = choose([True, False]), [], None

    def run(self, path):
        hop = int(path[1:])
        is_fresh = set(range(hop)) <= set(self.ran)
        self.ran.append(hop)
        if hop < len(self.statuses):
            return self.statuses[hop], [("location", f"/{hop + 1}")]
        if self.end.startswith("http"):
            return 303, [("location", self.end)]
        return 200, [("phase", "fresh" if is_fresh else "stale")]

    async def gateway(self, request):
        if not is_page(request) and (not self.sent or "byzantine-read" in request.headers):
            key, now = key_of(request), int(request.url.path[1:])
            for hop, method in list(enumerate(self.methods))[now + 1 :]:
                key = sha256(f"byzantine-redirect/v1\n{key}\n").hex()
                headers = {**request.headers, "idempotency-key": f'"{key}"'}
                headers.pop("byzantine-read", None)
                if hop in self.early:
                    await self.order(httpx.Request(method, f"http://r0/{hop}", headers=headers))
        if request.url.path == f"/{len(self.statuses)}" and self.end == "cancel":
            self.end = "cancelled"
            self.task.cancel()
            await asyncio.Event().wait()
        if "byzantine-read" in request.headers:
            self.sent.append(request)
            return self.log.read(request, *self.run(request.url.path))
        return await super().gateway(request)

    async def outcome(self, client, key):
        headers = {"idempotency-key": key} if key else {}
        self.task = asyncio.create_task(client.request(self.methods[0], "/0", headers=headers))
        try:
            return (await self.task).headers["phase"]
        except (httpx.HTTPError, asyncio.CancelledError) as error:
            assert error.key == self.sent[0].headers["idempotency-key"]
            return type(error).__name__


@pytest.mark.anyio
async def test_no_response_is_older_than_the_redirect_to_it_and_errors_have_the_key():
    outcomes = set()
    for seed in range(150):
        chain = Chain(seed)
        servers, unordered = SERVERS[: chain.choose([1, 4])], chain.choose([True, False])
        client = chain.client(byzantine.AsyncClient, servers, unordered_reads=unordered)
        first = await chain.outcome(client, chain.choose([None, "order"]))
        if chain.end == "page" and all(chain.methods[hop] == "GET" for hop in chain.early):
            assert first == "fresh", seed
        retry = await chain.outcome(client, chain.sent[0].headers["idempotency-key"])
        assert "stale" not in (first, retry), seed
        writes = [hop for hop in chain.ran if chain.methods[hop] != "GET"]
        assert len(writes) == len(set(writes)), seed
        outcomes.add(first)
    errors = {"CancelledError", "KeyTaken", "RemoteProtocolError", "UnsupportedProtocol"}
    assert outcomes == {"fresh", *errors}
