"""What the Python apps share: a job that stores random numbers, and sessions."""

import os
import random
import sqlite3
import sys
import time
import uuid
from collections.abc import Callable

Later = Callable[[float, Callable[[], None]], object]

PERIOD = int(sys.argv[1]) / 1000
ADDRESS = ("127.0.0.1", int(os.environ["PORT"]))
sessions: set[str] = set()
db = sqlite3.connect("db", isolation_level=None, check_same_thread=False)
db.executescript("PRAGMA synchronous = OFF; CREATE TABLE IF NOT EXISTS runs (line TEXT)")


def record(line: str) -> None:
    db.execute("INSERT INTO runs VALUES (?)", [f"{line} {time.time()}"])


def job() -> None:
    record(f"{uuid.uuid4()} {random.random()}")


def expire(token: str) -> None:
    sessions.remove(token)
    record(token)


def answer(path: str, argument: str, later: Later, endless: Callable[[], None]) -> str:
    if path == "login":
        token = str(uuid.uuid4())
        sessions.add(token)
        later(1.5, lambda: expire(token))
        return token
    if path == "session":
        return str(argument in sessions).lower()
    if path == "endless":
        later(0.01, endless)
    count, last, _ = db.execute("SELECT count(*), line, max(rowid) FROM runs").fetchone()
    return f"{count} {last}"
