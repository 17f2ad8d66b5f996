"""Failover: one server after the other, then all at once, until one has what is wanted.

As in RFC 8305, a slow server is not given up when the next is asked. Each has a task of its own,
so nothing that one does, or leaves undone, holds up another for longer than `patience`.
"""

import random
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Generic, TypeVar

import anyio

from ._errors import VerificationError

T = TypeVar("T")

# More than one, since an address may be a load balancer with honest gateways behind it.
MAX_REFUSALS = 3

# Seconds between two tries at one server; they double.
FIRST_PAUSE, LONGEST_PAUSE = 0.05, 2.0

# Further tries beside a silent one at the only address, which may be a load balancer.
STANDBYS = 3


class Unavailable(Exception):
    """A server cannot answer now. It is asked again until the deadline."""


class Refused(Exception):
    """A server answered, but not what is wanted, and is unlikely to do better."""


class Race(Generic[T]):
    def __init__(
        self,
        ask: Callable[[str], Awaitable[T]],
        is_lost: Callable[[Mapping[str, Exception]], bool] = lambda _: False,
    ) -> None:
        """`is_lost` may end the race early. It is asked once a server has refused twice."""
        self._is_lost = is_lost
        self.failures: dict[str, Exception] = {}
        self._ask = ask
        self._result: T | None = None
        self._standby_delays: list[float] = []
        self._all_asked = anyio.Event()
        self._scope = anyio.CancelScope()

    async def run(self, servers: Sequence[str], patience: float, deadline: float) -> T | None:
        """The first result; without one, `failures` says why."""
        self._scope.deadline = deadline
        if len(servers) == 1:
            self._standby_delays = [patience * (number + 1) for number in range(STANDBYS)]
        with self._scope:
            async with anyio.create_task_group() as tasks:
                for server in servers:
                    failed = anyio.Event()
                    tasks.start_soon(self._persist, server, failed)
                    with anyio.move_on_after(patience):
                        await failed.wait()
                self._all_asked.set()
        return self._result

    async def _persist(self, server: str, failed: anyio.Event) -> None:
        self.failures[server] = Unavailable("no response in time")
        refusals, pause = 0, FIRST_PAUSE
        while not await self._try_with_standbys(server):
            failed.set()
            refusals += not isinstance(self.failures[server], Unavailable)
            if refusals > 1 and self._is_lost(self.failures):
                break
            if refusals == MAX_REFUSALS:
                return
            await self._all_asked.wait()
            await anyio.sleep(random.SystemRandom().uniform(pause / 2, pause))
            pause = min(2 * pause, LONGEST_PAUSE)
        self._scope.cancel()

    async def _try_with_standbys(self, server: str) -> bool:
        async with anyio.create_task_group() as standbys:
            for delay in self._standby_delays:
                standbys.start_soon(self._stand_by, server, delay)
            succeeded = await self._try(server)
            standbys.cancel_scope.cancel()
        return succeeded

    async def _stand_by(self, server: str, delay: float) -> None:
        await anyio.sleep(delay)
        if await self._try(server):
            self._scope.cancel()

    async def _try(self, server: str) -> bool:
        try:
            self._result = await self._ask(server)
        except (Unavailable, Refused, VerificationError) as failure:
            self.failures[server] = failure
            return False
        self.failures.pop(server, None)
        return True
