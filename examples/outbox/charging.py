"""What the worker does about one pending charge: the call to the payment provider, or none."""

import hashlib
import json
import time
from dataclasses import dataclass

import httpx

# How far the agreed time of an order may be ahead of the worker's clock.
MAX_CLOCK_SKEW_MS = 5 * 60 * 1000


class TryAgain(Exception):
    """The outcome is unknown, so the charge stays pending."""


@dataclass(frozen=True)
class Charge:
    id: str
    customer: str
    cents: int
    created_ms: int


@dataclass(frozen=True)
class Result:
    state: str
    reference: str | None = None


@dataclass(frozen=True)
class Charger:
    provider: httpx.Client
    service: str
    """The service's name. The policy's origin would change with the epoch, and the keys with it."""
    max_age_ms: int

    def perform(self, charge: Charge, listed_ms: int) -> Result:
        """`listed_ms` is the agreed time of the response that listed the charge as pending.

        No attempt is recorded, so an old charge may have been made under a key that the provider
        has forgotten. The two checks confine all attempts to one period around the order's time.
        """
        now_ms = time.time_ns() // 1_000_000
        if max(now_ms, listed_ms) - charge.created_ms > self.max_age_ms:
            return Result("held")
        if charge.created_ms - now_ms > MAX_CLOCK_SKEW_MS:
            raise TryAgain("the order's time is in the future; check the clocks")
        return self._call(charge)

    def key(self, charge: Charge) -> str:
        """The same for every worker and every attempt. Never change it while charges are open."""
        return hashlib.sha256(json.dumps(["charge", self.service, charge.id]).encode()).hexdigest()

    def _call(self, charge: Charge) -> Result:
        try:
            response = self.provider.post(
                "/charges",
                headers={"Idempotency-Key": self.key(charge)},
                json={"order": charge.id, "customer": charge.customer, "cents": charge.cents},
            )
        except httpx.HTTPError as error:
            raise TryAgain(f"no response from the payment provider: {error!r}") from None
        if response.status_code == 402:
            return Result("declined")
        # No other error is a decline: a 409, a 5xx or even a 401 may follow a successful attempt.
        if response.is_success and (reference := _reference(response)):
            return Result("paid", reference)
        raise TryAgain(f"the payment provider sent {response.status_code} {response.text!a:.200}")


def _reference(response: httpx.Response) -> str | None:
    try:
        reference = response.json()["reference"]
    except (ValueError, KeyError, TypeError):
        return None
    return reference if isinstance(reference, str) else None
