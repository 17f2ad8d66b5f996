"""Step 16 over many calls: every checkpoint accepted is a beginning of the largest one."""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

import anyio
import httpx

from ._call import Call
from ._epochs import Epochs
from ._errors import CheckpointExpired, Forked
from ._policy import epoch_of
from ._race import Race, Refused, Unavailable
from ._refusal import is_enough
from ._text import digest, lines, require
from ._tree import Checkpoint
from ._wire import page

MAX_PATH_BYTES = 4096

# Seconds until the next gateway is asked, too. Short: a path needs no agreement.
PATIENCE = 0.25

# Seconds for which a call waits for another one that is comparing the same checkpoint.
SHARED_PATIENCE = 1.0

MAX_REMEMBERED = 64


class Behind(Unavailable):
    """A gateway's log is shorter than a checkpoint: it lags, or it was rolled back."""


class Pruned(Refused):
    """A gateway no longer has the hashes for a checkpoint."""


class History:
    def __init__(
        self,
        epochs: Epochs,
        wire: httpx.AsyncBaseTransport,
        seen: Checkpoint | None,
        discard_expired: Callable[[Checkpoint], bool] | None = None,
    ) -> None:
        require(
            seen is None or _may_be_of(epochs, seen.origin),
            "`seen` has a different origin than the policy",
        )
        self.largest = seen
        self._wire = wire
        self._epochs = epochs
        self._discard_expired = discard_expired
        self._admitted: deque[Checkpoint] = deque(maxlen=MAX_REMEMBERED)
        self._admitting: dict[Checkpoint, anyio.Event] = {}

    async def admit(
        self, call: Call, new: Checkpoint, servers: Sequence[str], deadline: float
    ) -> None:
        """The responses of a batch have one checkpoint, so the first compares it for all."""
        if other := self._admitting.get(new):
            with anyio.move_on_after(min(SHARED_PATIENCE, deadline - anyio.current_time())):
                await other.wait()
        admitted = self._admitted
        if new in admitted:
            return
        ended = self._admitting[new] = anyio.Event()
        try:
            await self._compare(call, new, servers, deadline)
            admitted.append(new)
        finally:
            self._admitting.pop(new, None)
            ended.set()

    async def _compare(
        self, call: Call, new: Checkpoint, servers: Sequence[str], deadline: float
    ) -> None:
        # Repeats if another call moved on meanwhile: two extensions of one log may be a fork.
        while (seen := self.largest) is not None and seen != new:
            await self._connect(call, seen, new, servers, deadline)
            if new.size < seen.size:
                return
            if self.largest == seen:
                break
        self.largest = new

    async def _connect(
        self, call: Call, seen: Checkpoint, new: Checkpoint, servers: Sequence[str], deadline: float
    ) -> None:
        if seen.size == new.size:
            if seen.root == new.root:
                return
            raise Forked(_fork(seen, new), call.key)
        race = Race(lambda server: self._path(server, seen, new))
        if await race.run(servers, PATIENCE, deadline):
            return
        policy, failures = self._epochs.current, race.failures.values()
        pruned = sum(isinstance(failure, Pruned) for failure in failures)
        denials = sum(isinstance(failure, Behind | Refused) for failure in failures) - pruned
        # Once a correct gateway has pruned the path, denials say nothing: a lagging one denies too.
        if is_enough(policy, len(servers), pruned):
            self._expire(call, seen, new, race.failures)
            return
        if is_enough(policy, len(servers), denials):
            raise Forked(_fork(seen, new), call.key, race.failures)
        raise call.unanswered("no gateway proved that the log is consistent", race.failures)

    def _expire(
        self, call: Call, seen: Checkpoint, new: Checkpoint, failures: Mapping[str, Exception]
    ) -> None:
        """Raises, unless the caller lets `new` replace `seen` without a path."""
        if new.size < seen.size:
            raise call.unanswered("the response is too old to be compared", failures)
        if not (self._discard_expired and self._discard_expired(seen) is True):
            message = (
                "E_CHECKPOINT_EXPIRED: the gateways have pruned the hashes for the checkpoint of "
                f"size {seen.size}, so a fork since then cannot be ruled out; if it is old enough "
                "for that, create the client without it, and send the request again with "
                f"Idempotency-Key: {call.key}"
            )
            raise CheckpointExpired(message, call.key, failures)
        # Calls that are still comparing with `seen` add to the old list.
        self._admitted = deque(maxlen=MAX_REMEMBERED)

    async def _path(self, server: str, seen: Checkpoint, new: Checkpoint) -> list[bytes]:
        first, second = sorted((seen.size, new.size))
        target = f"/.well-known/byzantine/consistency/{first}/{second}"
        response = await page(self._wire, server, target, MAX_PATH_BYTES)
        if response.status == 404:
            raise Behind(f"its log has fewer than {second} entries")
        if response.status == 410:
            raise Pruned(f"it has pruned the hashes for {first} entries")
        if response.status != 200:
            raise Unavailable(f"{target} returned {response.status}")
        with suppress(ValueError):
            path = [digest(line) for line in lines(response.body.decode())]
            # The log continues across epochs.
            if replace(seen, origin=new.origin).is_consistent_with(new, path):
                return path
        raise Refused(f"its consistency proof from {first} to {second} entries is invalid")


def _may_be_of(epochs: Epochs, origin: str) -> bool:
    """Whether an origin is a known one, or of another epoch of the same service."""
    policy = epochs.current
    own, claimed = (epoch_of(policy.service, one) for one in (policy.origin, origin))
    return epochs.find(origin) is not None or claimed not in (None, own)


def _fork(seen: Checkpoint, new: Checkpoint) -> str:
    return (
        f"E_ROLLBACK: a quorum signed both {str(seen)!r} and {str(new)!r}, which were not proven "
        "consistent; the service was recovered or restored from a backup, or too many replicas are "
        "faulty: tell its operator"
    )
