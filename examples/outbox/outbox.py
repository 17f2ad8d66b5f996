"""One pass over the shop's outbox: list the pending charges, perform them, post the results."""

import logging
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from itertools import repeat

from charging import Charge, Charger, TryAgain

import byzantine

CONCURRENT_CHARGES = 8

log = logging.getLogger("worker")


class NotTheWorker(Exception):
    """The shop has certified that it does not know this worker's key."""


class Outbox:
    def __init__(self, shop: byzantine.Client, charger: Charger) -> None:
        self._shop, self._charger = shop, charger

    def drain(self) -> bool:
        """Tries each pending charge once, and returns whether none of them is still pending."""
        complete = True
        try:
            with ThreadPoolExecutor(CONCURRENT_CHARGES) as threads:
                for charges, listed_ms in self._pages():
                    complete &= all(list(threads.map(self._settle, charges, repeat(listed_ms))))
        except (TryAgain, byzantine.NoAnswer, byzantine.KeyTaken) as error:
            log.warning("cannot list the pending charges: %s", error)
            return False
        return complete

    def _pages(self) -> Iterator[tuple[list[Charge], int]]:
        after = 0
        while after is not None:
            # The client gives each request a new idempotency key, and accepts only a proof that
            # names it. Do not set that key here: an earlier list would then verify too.
            response = self._shop.get("/charges/pending", params={"after": after})
            if response.status_code == 403:
                raise NotTheWorker
            if response.status_code != 200:
                raise TryAgain(f"the shop sent {response.status_code} {response.text!a:.200}")
            page = response.json()
            charges = [
                Charge(one["id"], one["customer"], one["cents"], one["created_ms"])
                for one in page["charges"]
            ]
            yield charges, byzantine.receipt(response).verified.leaf.time_ms
            after = page["next"]

    def _settle(self, charge: Charge, listed_ms: int) -> bool:
        try:
            result = self._charger.perform(charge, listed_ms)
            # If the worker dies here, the next pass gets the same result under the same key.
            response = self._shop.post(f"/charges/{charge.id}/result", json=asdict(result))
            if response.status_code not in (200, 409):
                raise TryAgain(f"the shop sent {response.status_code} {response.text!a:.200}")
        except (TryAgain, byzantine.NoAnswer, byzantine.KeyTaken) as error:
            log.warning("%s: will be tried again: %s", charge.id, error)
            return False
        if response.status_code == 409:
            log.info("%s: %s, but the shop already has a result", charge.id, result.state)
        elif result.state == "held":
            log.warning("%s: held, as it is too old; look it up at the payment provider", charge.id)
        else:
            log.info("%s: %s", charge.id, result.state)
        return True
