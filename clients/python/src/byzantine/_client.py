"""httpx clients that send every request through the verifying transport.

httpx prefers a proxy or a mount to a client's `transport`. These clients therefore pass on only the
options that choose no route, and put a proxy below the verifier.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from http.cookiejar import CookieJar
from typing import Any, ClassVar, TypedDict, Unpack, cast

import httpx
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from ._blocking import Transport
from ._epochs import Epochs
from ._gateways import Lie
from ._policy import Policy
from ._pools import Pools
from ._retry_key import reporting_key
from ._text import require
from ._transport import DEADLINE, AsyncTransport
from ._tree import Checkpoint


class Options(TypedDict, total=False):
    """The arguments of httpx's clients that are passed on. One that httpx adds later is refused."""

    auth: httpx.Auth | tuple[str, str] | Callable[[httpx.Request], httpx.Request] | None
    base_url: httpx.URL | str
    cookies: httpx.Cookies | CookieJar | dict[str, str] | None
    default_encoding: str | Callable[[bytes], str]
    event_hooks: Mapping[str, list[Callable[..., Any]]] | None
    follow_redirects: bool
    headers: httpx.Headers | Mapping[str, str] | Sequence[tuple[str, str]] | None
    max_redirects: int
    params: httpx.QueryParams | Mapping[str, str | int | float | bool | None] | str | None
    timeout: httpx.Timeout | float | None


class Verifying:
    """What both clients add to those of httpx."""

    _verifier_type: ClassVar[type[Transport] | type[AsyncTransport]]

    def __init__(
        self,
        servers: Iterable[str],
        policy: Policy,
        *,
        deadline: float = DEADLINE,
        seen: Checkpoint | None = None,
        proxy: httpx.Proxy | httpx.URL | str | None = None,
        wire: httpx.AsyncBaseTransport | None = None,
        epochs: Epochs | None = None,
        identity: Ed25519PrivateKey | None = None,
        unordered_reads: bool = False,
        discard_expired: Callable[[Checkpoint], bool] | None = None,
        **options: Unpack[Options],
    ) -> None:
        _refuse_unknown(options)
        listed = _listed(servers)
        self._verifier = self._verifier_type(
            listed,
            policy,
            deadline=deadline,
            seen=seen,
            wire=_wire(proxy, wire),
            epochs=epochs,
            identity=identity,
            unordered_reads=unordered_reads,
            discard_expired=discard_expired,
        )
        options.setdefault("base_url", listed[0])
        # In a subclass, the next base is a client of httpx.
        client = cast(Any, super())
        client.__init__(transport=self._verifier, trust_env=False, **options)

    @property
    def lies(self) -> list[Lie]:
        """The latest invalid response of each gateway that sent one."""
        return self._verifier.lies

    @property
    def epochs(self) -> Epochs:
        """The epochs that were followed from the policy."""
        return self._verifier.epochs

    @property
    def checkpoint(self) -> Checkpoint | None:
        """The largest checkpoint seen."""
        return self._verifier.checkpoint

    def _only_verifier[T](self, chosen: T) -> T:
        """httpx has no public way to change a client's route, but libraries patch private ones."""
        if chosen is not self._verifier:
            raise RuntimeError(
                "this client's transport was replaced, so the response would not be verified; "
                "create the client with that transport as `wire`"
            )
        return chosen


class Client(Verifying, httpx.Client):
    """An `httpx.Client` that returns only verified responses. Threads may share it.

    It takes the arguments of `Transport`, and ignores the proxy variables of the environment.

    Args:
        proxy: A proxy for all gateways, which need not be trusted. With `wire`, set it there.
        options: `auth`, `base_url`, `cookies`, `default_encoding`, `event_hooks`, `headers`,
            `follow_redirects`, `max_redirects`, `params` and `timeout`, as in httpx. `base_url`
            defaults to the first server. Any other argument is a `TypeError`.
    """

    _verifier_type = Transport

    def send(self, request: httpx.Request, **options: Any) -> httpx.Response:
        """As in httpx. Once the request was sent, any exception has the `key` for a retry."""
        with reporting_key(request):
            return super().send(request, **options)

    def _transport_for_url(self, url: httpx.URL) -> httpx.BaseTransport:
        return self._only_verifier(super()._transport_for_url(url))


class AsyncClient(Verifying, httpx.AsyncClient):
    """An `httpx.AsyncClient` that returns only verified responses. See `Client` for arguments."""

    _verifier_type = AsyncTransport

    async def send(self, request: httpx.Request, **options: Any) -> httpx.Response:
        """As in httpx. Once the request was sent, any exception has the `key` for a retry."""
        with reporting_key(request):
            return await super().send(request, **options)

    def _transport_for_url(self, url: httpx.URL) -> httpx.AsyncBaseTransport:
        return self._only_verifier(super()._transport_for_url(url))


def _refuse_unknown(options: Options) -> None:
    for name in options:
        if name not in Options.__annotations__:
            raise TypeError(
                f"a verifying client does not take `{name}`; for a proxy, pass `proxy=URL`, and "
                "for other connection settings, `wire=httpx.AsyncHTTPTransport(...)`"
            )


def _listed(servers: Iterable[str]) -> Sequence[str]:
    """A string stays one, so that the transport can explain that mistake."""
    return servers if isinstance(servers, str) else list(servers)


def _wire(
    proxy: httpx.Proxy | httpx.URL | str | None, wire: httpx.AsyncBaseTransport | None
) -> httpx.AsyncBaseTransport | None:
    if proxy is None:
        return wire
    remedy = "pass only `wire=httpx.AsyncHTTPTransport(proxy=...)`"
    require(wire is None, f"`proxy` does not apply to your own `wire`; {remedy}")
    return Pools(proxy)
