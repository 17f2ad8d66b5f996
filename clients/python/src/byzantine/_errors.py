"""Why a response is refused, and why a call fails."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager

import httpx


class VerificationError(Exception):
    """A response or policy is refused. `code` names the step of §11, such as `E_BODY`."""

    def __init__(self, code: str, reason: str) -> None:
        super().__init__(code, reason)
        self.code = code
        self.reason = reason

    def __str__(self) -> str:
        return f"{self.code}: {self.reason}"


class CallError(httpx.TransportError):
    """A call got no verified response. The request may still have run."""

    def __init__(
        self, message: str, key: str = "", failures: Mapping[str, Exception] | None = None
    ) -> None:
        self.key = key
        """The `Idempotency-Key` for a retry. After a redirect, that of the first request."""
        self.failures = dict(failures or {})
        """What last went wrong at each server."""
        lines = (f"\n  {server}: {failure}" for server, failure in self.failures.items())
        super().__init__(message + "".join(lines))


class NoAnswer(CallError):
    """No gateway returned a verified response in time."""


class RequestRefused(NoAnswer):
    """The gateways agree in refusing the request. A refusal has no proof, so it is not verified."""

    status: int
    """The status of the refusal, such as 413."""


class Recovered(NoAnswer):
    """The gateways claim a recovery that the policy does not accept (`E_RECOVERED`)."""


class CheckpointExpired(CallError):
    """The gateways have pruned the hashes for the client's checkpoint (`E_CHECKPOINT_EXPIRED`)."""


class KeyTaken(CallError):
    """A gateway used this call's key for another request, or ahead of a redirect."""


class Forked(CallError):
    """A quorum signed a log that does not extend the one seen before (`E_ROLLBACK`)."""


@contextmanager
def failing_as(code: str) -> Iterator[None]:
    """Names the step in which a `ValueError` occurs, so that parsers need not know of steps."""
    try:
        yield
    except ValueError as error:
        raise VerificationError(code, str(error)) from None
