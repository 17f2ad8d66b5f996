"""Sends writes through the Python client, and prints what a tally needs as JSON.

Usage: load.py POLICY CLIENTS MILLISECONDS BYTES GATEWAY...
"""

import asyncio
import json
import sys
import time

import byzantine

POLICY, CLIENTS, MILLISECONDS, BYTES, *SERVERS = sys.argv[1:]
latencies: list[float] = []
errors: list[str] = []


async def send_until(client: byzantine.AsyncClient, end: float) -> None:
    while True:
        sent = time.monotonic()
        try:
            response = await client.post("/add", content=b"x" * int(BYTES))
            response.raise_for_status()
            latencies.append(time.monotonic() - sent)
        except Exception as error:
            errors.append(repr(error))
        if time.monotonic() >= end:
            return


async def measure(client: byzantine.AsyncClient, seconds: float) -> float:
    start = time.monotonic()
    latencies.clear()
    await asyncio.gather(*(send_until(client, start + seconds) for _ in range(int(CLIENTS))))
    return time.monotonic() - start


async def main() -> None:
    async with byzantine.AsyncClient(SERVERS, byzantine.Policy.read(POLICY)) as client:
        # A new process has no connections.
        await measure(client, int(MILLISECONDS) / 4000)
        elapsed = await measure(client, int(MILLISECONDS) / 1000)
    json.dump({"elapsed": elapsed, "latencies": latencies, "errors": errors}, sys.stdout)


asyncio.run(main())
