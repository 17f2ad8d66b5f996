"""The transport for `httpx.AsyncClient`."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial

import anyio
import httpx
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from ._agreed_time import AgreedTime
from ._call import Call, Receipt
from ._epochs import Epochs
from ._errors import KeyTaken, VerificationError
from ._fields import Fields
from ._gateways import Gateways, Lie
from ._history import History
from ._policy import Policy
from ._pools import Pools
from ._proof import MAX_PROOF_BYTES, linked_path
from ._race import Race, Unavailable
from ._read import SAFE_METHODS
from ._redirect import drop_derived_key, headers_of, prepare_next
from ._refusal import agreed, is_final, is_recovered, size_refusal
from ._response import ReceivedResponse
from ._retry_key import remember_key, reporting_key
from ._signing import Signer
from ._text import require
from ._tree import Checkpoint
from ._verify import VerifiedRead, certified_length
from ._wire import exchange, page

# Seconds. Half of the shortest time for which a service may remember a key.
DEADLINE = 30.0

# A body this long is not sent twice at once to one address, since the copies would share the link.
LONG_BODY_BYTES = 256 << 10

# A verified response, and all fields that came with it.
Answer = tuple[Receipt, Fields]


class AsyncTransport(httpx.AsyncBaseTransport):
    """Sends each request to one gateway after another, with one key, until a response verifies.

    Warning:
        An `httpx.AsyncClient` with `proxy` or `mounts` bypasses its transport, and returns
        responses that are not verified. Prefer `AsyncClient`, which rules that out.

    Args:
        servers: The gateways, each as `http(s)://host[:port]`. Requests may name any of them.
        policy: The keys that proofs are checked against.
        deadline: Seconds for a whole call. The client's `timeout` applies to each gateway.
        seen: The `checkpoint` of an earlier transport, which the log must extend.
        wire: The underlying transport, for certificates, a proxy or HTTP/2.
        epochs: The reconfigurations that are known, and their file. Default: `Epochs(policy)`.
        identity: Signs every request. The service must have `http.clientSignatures` on.
        unordered_reads: Asks for GET and HEAD requests to be answered without ordering, unless they
            are signed or have your own key. Such a response is as current, but is in no log.
        discard_expired: Called with the checkpoint if the gateways have pruned its hashes. `True`
            discards it; otherwise the call raises `CheckpointExpired`.
    """

    def __init__(
        self,
        servers: Iterable[str],
        policy: Policy,
        *,
        deadline: float = DEADLINE,
        seen: Checkpoint | None = None,
        wire: httpx.AsyncBaseTransport | None = None,
        epochs: Epochs | None = None,
        identity: Ed25519PrivateKey | None = None,
        unordered_reads: bool = False,
        discard_expired: Callable[[Checkpoint], bool] | None = None,
    ) -> None:
        self._gateways = Gateways(servers)
        self._epochs = epochs or Epochs(policy)
        require(self._epochs.find(policy.origin) == policy, "`epochs` has another policy")
        lacking = "`epochs` lacks a recovery that the policy accepts; create it from this policy"
        require(policy.accepted_recoveries <= self._epochs._accepted, lacking)
        require(policy.ended_epochs <= self._epochs.current.ended_epochs, lacking)
        self._signer = None if identity is None else Signer(identity, policy.origin)
        self._deadline = deadline
        self._unordered_reads = unordered_reads
        self._wire = wire or Pools()
        self._history = History(self._epochs, self._wire, seen, discard_expired)
        self._agreed_time = AgreedTime(self._epochs, self._wire)

    @property
    def lies(self) -> list[Lie]:
        """The latest invalid response of each gateway that sent one."""
        return list(self._gateways.lies.values())

    @property
    def epochs(self) -> Epochs:
        """The epochs that were followed from the policy."""
        return self._epochs

    @property
    def checkpoint(self) -> Checkpoint | None:
        """The largest checkpoint seen."""
        return self._history.largest

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        with reporting_key(request):
            return await self._handle(request)

    async def aclose(self) -> None:
        await self._wire.aclose()

    async def _handle(self, request: httpx.Request) -> httpx.Response:
        if not self._is_own(request.url):
            where = request.url.netloc.decode()
            raise httpx.UnsupportedProtocol(f"{where!r} is not in `servers`; use one as `base_url`")
        await request.aread()
        now = anyio.current_time()
        servers, deadline = self._gateways.next_order(now), now + self._deadline
        # A safe request may run twice: if its key is taken, it begins elsewhere under a new one.
        for _ in range(max(len(servers) - 1, 1) if request.method in SAFE_METHODS else 0):
            with suppress(KeyTaken):
                return await self._call(request, servers, deadline)
            drop_derived_key(request)
            servers.append(servers.pop(0))
        return await self._call(request, servers, deadline)

    async def _call(
        self, request: httpx.Request, servers: list[str], deadline: float
    ) -> httpx.Response:
        patience, now_ms = self._patience(request, len(servers)), 0
        if self._signer and "idempotency-key" not in headers_of(request):
            now_ms = await self._agreed_time.now_ms(servers, patience)
        call = Call(request, self._signer, unordered=self._unordered_reads, now_ms=now_ms)
        remember_key(request, call.key)
        self._history.calls += 1
        try:
            receipt, headers = await self._answer(call, servers, patience, deadline)
            winner_first = sorted(servers, key=lambda server: server != receipt.server)
            if not isinstance(receipt.verified, VerifiedRead):
                checkpoint = receipt.verified.checkpoint
                await self._history.admit(call, checkpoint, winner_first, deadline, headers)
        finally:
            self._history.calls -= 1
        response = call.response(receipt)
        position, signed = receipt.verified.position, self._signer is not None
        prepare_next(request, response, self._is_own, call.sent_key, position, signed=signed)
        return response

    def _is_own(self, url: httpx.URL) -> bool:
        """An app that is not told its client's host names the service's own in redirects."""
        own = ".".join(self._epochs.current.service.split(".")[:2])
        return url in self._gateways or url.netloc.decode() == own

    def _patience(self, request: httpx.Request, servers: int) -> float:
        """The client's timeout, cut so that every server has its turn before the deadline."""
        share = self._deadline / (servers + 1)
        timeout: float | None = request.extensions.get("timeout", {}).get("read")
        return share if timeout is None else min(timeout, share)

    async def _answer(
        self, call: Call, servers: list[str], patience: float, deadline: float
    ) -> Answer:
        race: Race[Answer] = Race(
            lambda server: self._ask(call, server, race.hear),
            lambda failures: is_final(self._epochs.current, len(servers), failures),
        )
        is_short = len(call.request.body) < LONG_BODY_BYTES
        answer = await race.run(servers, patience, deadline, standbys=is_short)
        if answer is None:
            if refusal := agreed(self._epochs.current, len(servers), race.failures):
                raise call.refused(refusal, race.failures)
            if is_recovered(self._epochs.current, len(servers), race.failures):
                raise call.recovered(race.failures)
            raise call.unanswered("no gateway sent a verified response", race.failures)
        # Blame waits for a verified answer: under a wrong policy the honest fail, too.
        self._gateways.lies.update(call.suspects)
        self._gateways.rest(race.failures, anyio.current_time())
        return answer

    async def _ask(self, call: Call, server: str, progress: Callable[[], None]) -> Answer:
        try:
            higher = partial(self._justified_length, server)
            request = self._history.ask_for_path(call.request)
            response = await exchange(self._wire, server, request, higher=higher, progress=progress)
        except Unavailable:
            if refusal := await size_refusal(self._wire, server, len(call.request.body)):
                raise refusal from None
            raise
        path = linked_path(response.headers)
        proof = await self._proof(server, path) if path else None
        policy = await self._epochs._live_policy(
            self._wire, server, response, proof, is_read=call.is_read(response)
        )
        return call.judge(policy, server, response, proof), response.headers

    async def _justified_length(self, server: str, head: ReceivedResponse) -> int:
        """The certified length, with room for a coding that made the body longer."""
        path = linked_path(head.headers)
        proof = await self._proof(server, path) if path else None
        policy = await self._epochs._live_policy(self._wire, server, head, proof)
        try:
            return certified_length(policy, head, proof) * 9 // 8
        except VerificationError:
            return 0

    async def _proof(self, server: str, path: str) -> str:
        response = await page(self._wire, server, path, MAX_PROOF_BYTES)
        if response.status != 200:
            raise Unavailable(f"the proof link returned {response.status}")
        return response.body.decode(errors="replace")
