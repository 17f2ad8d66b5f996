"""Runs one command for each line of its input, as the C app does."""

import asyncio
import importlib
import os
import select
import shutil
import socket
import sqlite3
import sys
import threading
import time
from pathlib import Path


def wait() -> None:
    end = time.time() + 0.2
    while time.time() < end:
        time.sleep(0.02)


async def tick() -> None:
    """Does what uvicorn's main loop does."""
    while True:
        for _ in range(10):
            await asyncio.sleep(0.1)
        time.time()


async def wait_async() -> None:
    ticks = asyncio.create_task(tick())
    end = time.time() + 0.2
    while time.time() < end:
        await asyncio.sleep(0.02)
    ticks.cancel()


async def sleep_async() -> None:
    ticks = asyncio.create_task(tick())
    await asyncio.sleep(4)
    ticks.cancel()


def compute() -> None:
    """Two threads compete for the interpreter's lock, which they wait for with timeouts."""

    def loop() -> None:
        end = time.monotonic() + 5
        while time.monotonic() < end:
            time.time()

    threading.Thread(target=loop).start()
    loop()


def durations() -> list[int]:
    """The monotonic clock and the processor time, after contended work and two sleeps."""

    def loop() -> None:
        for _ in range(3_000_000):
            pass

    began = time.monotonic_ns()
    beside = threading.Thread(target=loop)
    beside.start()
    loop()
    beside.join()
    time.sleep(0.02)
    asyncio.run(asyncio.sleep(0.05))
    return [time.monotonic_ns() - began, began, time.process_time_ns()]


def sleeps(parts: int) -> list[int]:
    """The duration of one sleep that is divided into parts, as a background timer does."""
    began = time.monotonic_ns()
    for _ in range(parts):
        time.sleep(0.5 / parts)
    return [time.monotonic_ns() - began]


def files() -> list[int]:
    os.mkdir("made")
    Path("made/written").write_text("x")
    shutil.copy("made/written", "made/copied")
    shutil.copy2("made/written", "made/preserved")
    database = sqlite3.connect("made/database")
    database.executescript("pragma synchronous = off; create table notes (text)")
    found = [os.stat("made"), *(entry.stat() for entry in os.scandir("made"))]
    return [ns // 10**6 for one in found for ns in (one.st_mtime_ns, one.st_ctime_ns)]


def module() -> list[int]:
    """The time of a source file as a reloader sees it, around an import, and its value."""
    sys.path.insert(0, os.getcwd())
    before = os.stat("source.py").st_mtime_ns
    value = importlib.import_module("source").VALUE
    return [before, os.stat("source.py").st_mtime_ns, value]


def addresses() -> list[int]:
    """Of objects in many arenas. The order of a set of objects follows from these."""
    return [id(one) for one in [object() for _ in range(500_000)][::50_000]]


def outcalls() -> list[int]:
    """How far the clock has moved after each of three outcalls, with sleeps between."""
    address = ("127.0.0.1", int(os.environ["UPSTREAM_PORT"]))
    began, passed = time.time_ns(), []
    for pause in (0, 1.1, 1.1):
        time.sleep(pause)
        with socket.create_connection(address) as connection:
            while not pause and not select.select([connection], [], [], 0.1)[0]:
                time.time()
            connection.recv(1)
        passed.append((time.time_ns() - began) // 10**6)
    return passed


COMMANDS = {
    "addresses": addresses,
    "wait": wait,
    "wait-async": lambda: asyncio.run(wait_async()),
    "sleep": lambda: asyncio.run(sleep_async()),
    "compute": compute,
    "durations": durations,
    "sleeps": lambda: sleeps(1) + sleeps(4),
    "files": files,
    "module": module,
    "outcalls": outcalls,
}

print("started", flush=True)
for line in sys.stdin:
    if command := COMMANDS.get(line.strip()):
        print(*(command() or [time.time_ns() // 10**6]), flush=True)
