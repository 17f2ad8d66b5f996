"""The time from which the key of a signed request expires.

The agreed time never goes back, so it stays ahead of clocks that were wrong, and a key that expires
by the client's clock has already ended. The time is read before signing: to sign again after a
refusal could run a request twice. It is taken from cosignatures, so that no gateway can prolong a
signature.
"""

import math
import time
from collections.abc import Sequence

import anyio
import httpx

from ._epochs import Epochs
from ._errors import VerificationError
from ._note import Note
from ._race import Refused, Unavailable
from ._wire import page

CHECKPOINT_PAGE = "/.well-known/byzantine/checkpoint"

# Far more than a checkpoint with all its signatures takes.
MAX_NOTE_BYTES = 64 * 1024

# Seconds that the gateways get to send their checkpoints. After that, the local clock must do.
ASK_TIMEOUT = 2.0

# For how many seconds their answer is used.
FRESH_FOR = 10.0


class AgreedTime:
    def __init__(self, epochs: Epochs, wire: httpx.AsyncBaseTransport) -> None:
        self._epochs, self._wire = epochs, wire
        self._latest_ms, self._asked = 0, -math.inf
        self._round: anyio.Event | None = None

    async def now_ms(self, servers: Sequence[str], patience: float) -> int:
        """The local clock or the agreed time, whichever is later. Concurrent calls ask once."""
        with anyio.move_on_after(min(ASK_TIMEOUT, patience)):
            while self._round:
                await self._round.wait()
        if not self._round and anyio.current_time() - self._asked > FRESH_FOR:
            self._round = ended = anyio.Event()
            try:
                with anyio.move_on_after(min(ASK_TIMEOUT, patience)):
                    await self._ask_all(servers)
                self._asked = anyio.current_time()
            finally:
                self._round = None
                ended.set()
        return max(time.time_ns() // 1_000_000, self._latest_ms)

    async def _ask_all(self, servers: Sequence[str]) -> None:
        """Hears more gateways than may be faulty, since one can send an old checkpoint."""
        missing = (len(self._epochs.current.cosigners) - 1) // 3 + 1

        async def hear(server: str) -> None:
            nonlocal missing
            try:
                certified = await self._ask(server)
            except Unavailable, Refused, ValueError, VerificationError:
                return
            self._latest_ms, missing = max(self._latest_ms, certified), missing - 1
            if missing == 0:
                group.cancel_scope.cancel()

        async with anyio.create_task_group() as group:
            for server in servers:
                group.start_soon(hear, server)

    async def _ask(self, server: str) -> int:
        response = await page(self._wire, server, CHECKPOINT_PAGE, MAX_NOTE_BYTES)
        # Before the first request there is no checkpoint.
        if response.status == 404:
            return 0
        note = Note.parse(response.body.decode())
        await self._epochs._follow(self._wire, server, note.checkpoint.origin)
        return 1000 * note.certified_time(self._epochs.current)
