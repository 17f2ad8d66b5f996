"""When refusals without a proof count: a faulty gateway alone must not decide a call."""

import json
from collections import Counter
from collections.abc import Mapping

import httpx

from ._policy import Policy
from ._race import Refused, Unavailable
from ._recovery import is_unaccepted
from ._wire import page

# The statuses with which a gateway, or a proxy in front of it, refuses a request.
STATUSES = frozenset({400, 403, 410, 411, 413, 414, 417, 421, 431, 501, 505})

# A shorter body is sent whole before a gateway can close the connection.
LONG_UPLOAD_BYTES = 16 * 1024

SERVICE_PAGE, MAX_SERVICE_BYTES = "/.well-known/byzantine/service", 64 * 1024


class Refusal(Refused):
    """One gateway's refusal."""

    def __init__(self, message: str, status: int) -> None:
        super().__init__(message)
        self.status = status


async def size_refusal(wire: httpx.AsyncBaseTransport, server: str, length: int) -> Refusal | None:
    """Explains a broken upload by the gateway's limit.

    A gateway that refuses a body may close while it is being sent, and httpx loses the response.
    """
    if length <= LONG_UPLOAD_BYTES:
        return None
    try:
        response = await page(wire, server, SERVICE_PAGE, MAX_SERVICE_BYTES)
        limit = json.loads(response.body)["maxBodyBytes"]
    except Unavailable, Refused, ValueError, KeyError, TypeError, RecursionError:
        return None
    if not isinstance(limit, int) or length <= limit:
        return None
    return Refusal(f"connection closed; the limit for request bodies is {limit} bytes", 413)


def agreed(policy: Policy, servers: int, failures: Mapping[str, Exception]) -> Refusal | None:
    """The refusal of more gateways than may be faulty, or of all that the client knows."""
    refusals = [failure for failure in failures.values() if isinstance(failure, Refusal)]
    for status, count in Counter(refusal.status for refusal in refusals).most_common(1):
        if is_enough(policy, servers, count):
            return next(refusal for refusal in refusals if refusal.status == status)
    return None


def is_recovered(policy: Policy, servers: int, failures: Mapping[str, Exception]) -> bool:
    """Whether more gateways than may be faulty, or all, have sent an unaccepted recovery record."""
    return is_enough(policy, servers, sum(map(is_unaccepted, failures.values())))


def is_final(policy: Policy, servers: int, failures: Mapping[str, Exception]) -> bool:
    """Whether a correct gateway refuses, and all that have not refused may be faulty."""
    refusing = sum(isinstance(failure, Refusal) for failure in failures.values())
    enough = refusing > _faults(policy) and refusing >= servers - _faults(policy)
    return enough and len(failures) == servers and agreed(policy, servers, failures) is not None


def is_enough(policy: Policy, servers: int, count: int) -> bool:
    """Whether `count` gateways are more than may be faulty, or all that the client knows."""
    return count > _faults(policy) or count == servers


def _faults(policy: Policy) -> int:
    return (len(policy.cosigners) - 1) // 3
