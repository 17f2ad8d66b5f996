"""Failover: one server after the other, then all at once, until one has what is wanted.

As in RFC 8305, a slow server is not given up when the next is asked. Each has a task of its own,
so nothing that one does, or leaves undone, holds up another for longer than `patience`.
"""

import math
import random
from collections.abc import Awaitable, Callable, Mapping, Sequence

import anyio

from ._errors import VerificationError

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


class Race[T]:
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
        self._silence: float | None = None
        self._heard_at = -math.inf
        self._all_asked = anyio.Event()
        self._scope = anyio.CancelScope()

    def hear(self) -> None:
        """Notes that a part of a response has arrived, which puts off the next standby."""
        self._heard_at = anyio.current_time()

    async def run(
        self, servers: Sequence[str], patience: float, deadline: float, *, standbys: bool = True
    ) -> T | None:
        """The first result; without one, `failures` says why."""
        self._scope.deadline = deadline
        if standbys and len(servers) == 1:
            self._silence = patience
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
            if self._silence is not None:
                standbys.start_soon(self._start_standbys, server, self._silence)
            succeeded = await self._try(server)
            standbys.cancel_scope.cancel()
        return succeeded

    async def _start_standbys(self, server: str, silence: float) -> None:
        async with anyio.create_task_group() as standbys:
            for _ in range(STANDBYS):
                heard_at = self._heard_at
                await anyio.sleep(silence)
                while heard_at != self._heard_at:
                    heard_at = self._heard_at
                    await anyio.sleep_until(heard_at + silence)
                standbys.start_soon(self._stand_by, server)

    async def _stand_by(self, server: str) -> None:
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
