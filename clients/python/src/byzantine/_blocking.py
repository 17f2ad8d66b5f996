"""The transport for `httpx.Client`: the asynchronous one, on a thread of its own.

A blocking socket has a timeout for each read, but none for a response, and cannot be called off.
A gateway that sends a byte now and then would hold a thread for days.
"""

import asyncio
import os
import threading
from collections.abc import Callable, Iterable
from concurrent.futures import Future

import httpx
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from ._epochs import Epochs
from ._gateways import Lie
from ._policy import Policy
from ._transport import DEADLINE, AsyncTransport
from ._tree import Checkpoint


class Transport(httpx.BaseTransport):
    """Like `AsyncTransport`, with the same arguments. Threads may share it.

    Warning:
        An `httpx.Client` with `proxy` or `mounts` bypasses its transport, and returns responses
        that are not verified. Prefer `Client`, which rules that out.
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
        self._inner = AsyncTransport(
            servers,
            policy,
            deadline=deadline,
            seen=seen,
            wire=wire,
            epochs=epochs,
            identity=identity,
            unordered_reads=unordered_reads,
            discard_expired=discard_expired,
        )
        self._lock = threading.Lock()
        self._worker: Worker | None = None

    @property
    def lies(self) -> list[Lie]:
        """The latest invalid response of each gateway that sent one."""
        return self._inner.lies

    @property
    def epochs(self) -> Epochs:
        """The epochs that were followed from the policy."""
        return self._inner.epochs

    @property
    def checkpoint(self) -> Checkpoint | None:
        """The largest checkpoint seen."""
        return self._inner.checkpoint

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        request.read()
        with self._lock:
            # Started on first use, so that a server may make its clients and then fork.
            self._worker = self._worker or Worker(self._inner)
            response = self._worker.submit(request)
        try:
            return response.result()
        finally:
            response.cancel()  # Ends the call after a KeyboardInterrupt.

    def close(self) -> None:
        with self._lock:
            if self._worker:
                self._worker.stop()
            self._worker = None


class Worker:
    def __init__(self, transport: AsyncTransport) -> None:
        self._transport = transport
        self._process = os.getpid()
        self._loop = asyncio.new_event_loop()
        self._stopped = asyncio.Event()
        self._thread = threading.Thread(target=self._run, name="byzantine", daemon=True)
        self._thread.start()

    def submit(self, request: httpx.Request) -> Future[httpx.Response]:
        if os.getpid() != self._process:
            raise RuntimeError("this transport was used before a fork; create one in each process")
        call = self._transport.handle_async_request(request)
        return asyncio.run_coroutine_threadsafe(call, self._loop)

    def stop(self) -> None:
        self._loop.call_soon_threadsafe(self._stopped.set)
        self._thread.join()

    def _run(self) -> None:
        with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
            runner.run(self._stopped.wait())
            runner.run(self._transport.aclose())
