"""No setting of a client lets a response past the verifier. Proxies and replica are real."""

import asyncio
import inspect
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import urlsplit

import httpx
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

import byzantine
from counterfeit import POLICY, Log
from processes import PATIENCE, WALLET, Service, byz_run

Kind = type[byzantine.Client] | type[byzantine.AsyncClient]
Reply = tuple[int, list[tuple[str, str]], bytes]

FALSE = b'{"total":9}'
FRAMING = ("connection", "content-length", "transfer-encoding")


class Proxy(ThreadingHTTPServer):
    """A forward proxy for GET, which notes the URLs that it is asked for."""

    def __init__(self, reply: Callable[[Handler], Reply]) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url, self.reply, self.asked = f"http://127.0.0.1:{self.server_port}", reply, []


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.server.asked.append(self.path)
        status, fields, body = self.server.reply(self)
        self.send_response_only(status)
        for name, value in [*fields, ("content-length", str(len(body)))]:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)


def invents(request: Handler) -> Reply:
    return 200, [], FALSE


def forwards(request: Handler) -> Reply:
    url = urlsplit(request.path)
    with closing(HTTPConnection(url.netloc, timeout=PATIENCE)) as gateway:
        gateway.request("GET", url.path, headers=dict(request.headers))
        response = gateway.getresponse()
        fields = [field for field in response.getheaders() if field[0].lower() not in FRAMING]
        return response.status, fields, response.read()


def alters(request: Handler) -> Reply:
    status, fields, _ = forwards(request)
    return status, fields, FALSE


@contextmanager
def proxy_that(reply: Callable[[Handler], Reply]) -> Iterator[Proxy]:
    with Proxy(reply) as proxy:
        thread = threading.Thread(target=proxy.serve_forever, args=[0.01])
        thread.start()
        try:
            yield proxy
        finally:
            proxy.shutdown()
            thread.join()


@pytest.fixture(scope="module")
def service() -> Iterator[Service]:
    with byz_run(*WALLET, "--faults", "0", replicas=range(1)) as running:
        yield running


@pytest.fixture(params=["Client", "AsyncClient"])
def kind(request: pytest.FixtureRequest) -> Kind:
    return getattr(byzantine, request.param)


def connect(kind: Kind, service: Service, **options: Any) -> httpx.Client | httpx.AsyncClient:
    return kind(service.servers, service.policy, deadline=PATIENCE, **options)


def in_memory(kind: Kind, **options: Any) -> byzantine.Client | byzantine.AsyncClient:
    servers = iter(["http://r0", "http://r1"])
    return kind(servers, POLICY, wire=httpx.MockTransport(Log().serve), **options)


def get(client: httpx.Client | httpx.AsyncClient, url: str = "/total") -> httpx.Response:
    """Sends one request, and closes the client."""
    if isinstance(client, httpx.Client):
        with client:
            return client.get(url)

    async def call() -> httpx.Response:
        async with client:
            return await client.get(url)

    return asyncio.run(call())


def unverified_through(proxy: Proxy, kind: Kind) -> httpx.BaseTransport | httpx.AsyncBaseTransport:
    plain = httpx.HTTPTransport if kind is byzantine.Client else httpx.AsyncHTTPTransport
    return plain(proxy=proxy.url)


WAYS = {
    "proxy": lambda url: {"proxy": url},
    "wire": lambda url: {"wire": httpx.AsyncHTTPTransport(proxy=url)},
}


@pytest.mark.parametrize("way", WAYS)
def test_a_response_through_a_proxy_is_verified(kind: Kind, service: Service, way: str) -> None:
    with proxy_that(forwards) as proxy:
        response = get(connect(kind, service, **WAYS[way](proxy.url)))
    assert f"{service.servers[0]}/total" in proxy.asked
    assert byzantine.receipt(response).verified.body == response.content
    assert response.json() == {"total": 0}


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize(("reply", "code"), [(invents, "E_NO_PROOF"), (alters, "E_BODY")])
def test_a_false_response_of_a_proxy_is_refused(
    kind: Kind, service: Service, way: str, reply: Callable[[Handler], Reply], code: str
) -> None:
    with proxy_that(reply) as proxy, pytest.raises(byzantine.NoAnswer, match=code):
        get(connect(kind, service, **WAYS[way](proxy.url)))


def test_proxy_variables_are_ignored(
    kind: Kind, service: Service, monkeypatch: pytest.MonkeyPatch
) -> None:
    with proxy_that(invents) as proxy:
        variables = {"http_proxy": proxy.url, "all_proxy": proxy.url, "no_proxy": ""}
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
            monkeypatch.setenv(name.upper(), value)
        response = get(connect(kind, service))
        assert (response.json(), proxy.asked) == ({"total": 0}, [])
        assert httpx.get(f"{service.servers[0]}/total").content == FALSE


@pytest.mark.parametrize("name", ["mounts", "transport"])
def test_another_route_is_refused(kind: Kind, service: Service, name: str) -> None:
    with proxy_that(invents) as proxy:
        route = unverified_through(proxy, kind)
        option = {name: {"all://": route} if name == "mounts" else route}
        with pytest.raises(TypeError, match=f"does not take `{name}`.*`proxy=URL`.*`wire="):
            get(connect(kind, service, **option))


@pytest.mark.parametrize("attribute", ["_mounts", "_transport"])
def test_a_route_that_is_patched_in_later_is_not_used(
    kind: Kind, service: Service, attribute: str
) -> None:
    with proxy_that(invents) as proxy:
        client, route = connect(kind, service), unverified_through(proxy, kind)
        donor = httpx.Client(transport=route, mounts={"all://": route})
        setattr(client, attribute, getattr(donor, attribute))
        with pytest.raises(RuntimeError, match="would not be verified"):
            get(client)
    assert proxy.asked == []


def test_the_warning_about_the_transport_and_its_remedy_are_true(service: Service) -> None:
    url, transport = f"{service.servers[0]}/total", byzantine.Transport(service.servers, POLICY)
    with proxy_that(invents) as proxy:
        assert get(httpx.Client(transport=transport, proxy=proxy.url), url).content == FALSE
        hooks = {"response": [byzantine.receipt]}
        with pytest.raises(ValueError, match=r"not verified.*byzantine\.Client"):
            get(httpx.Client(transport=transport, proxy=proxy.url, event_hooks=hooks), url)


# httpx would ignore most of these without a word. `proxies` and `app` were once its routes.
@pytest.mark.parametrize(
    "name", ["app", "cert", "http1", "http2", "limits", "proxies", "trust_env", "verify"]
)
def test_connection_settings_are_refused(kind: Kind, name: str) -> None:
    with pytest.raises(TypeError, match=f"does not take `{name}`"):
        in_memory(kind, **{name: True})


def test_mistakes_are_explained(kind: Kind) -> None:
    with pytest.raises(ValueError, match="`proxy` does not apply to your own `wire`"):
        in_memory(kind, proxy="http://127.0.0.1:1")
    with pytest.raises(ValueError, match="not a string"):
        kind("http://r0", POLICY)
    with pytest.raises(ValueError, match="is empty"):
        kind([], POLICY)
    with pytest.raises(httpx.UnsupportedProtocol, match="not in `servers`"):
        get(in_memory(kind), "http://r2/total")


def test_the_options_of_httpx_apply(kind: Kind) -> None:
    assert get(in_memory(kind)).url == "http://r0/total"
    options = {"base_url": "http://r1/v1", "params": {"a": 1}, "headers": {"x-tenant": "ada"}}
    sent = byzantine.receipt(get(in_memory(kind, auth=("a", "b"), **options))).request
    assert sent.url == "/v1/total?a=1"
    fields = httpx.Headers(sent.headers)
    assert (fields["x-tenant"], fields["authorization"]) == ("ada", "Basic YTpi")


def test_every_argument_of_the_transport_reaches_it(
    kind: Kind, monkeypatch: pytest.MonkeyPatch
) -> None:
    given = {
        "deadline": 7.0,
        "seen": byzantine.Checkpoint(POLICY.origin, 1, bytes(32)),
        "wire": httpx.MockTransport(Log().serve),
        "epochs": byzantine.Epochs(POLICY),
        "identity": Ed25519PrivateKey.generate(),
        "unordered_reads": True,
        "discard_expired": lambda _: False,
    }
    assert {"servers", "policy", *given} == set(inspect.signature(byzantine.Transport).parameters)
    received, original = {}, byzantine.AsyncTransport.__init__

    def noting(*arguments: Any, **options: Any) -> None:
        received.update(options)
        original(*arguments, **options)

    monkeypatch.setattr(byzantine.AsyncTransport, "__init__", noting)
    client = kind(["http://r0"], POLICY, **given)
    assert received == given
    assert (client.epochs, client.checkpoint, client.lies) == (given["epochs"], given["seen"], [])
