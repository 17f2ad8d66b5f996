"""The agent's EXP3 state in a file that survives crashes and concurrent agents."""

import fcntl
import json
import os
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from console import UsageError, say
from exp3 import Exp3
from text_file import read_text

FORMAT = "byzantine-agent/v1"

MAX_ROUNDS = 2**63

START_AGAIN = "name another file with --state, or delete it to start learning again"


class StateFile:
    """What was learned about a set of indexes, for one app."""

    def __init__(self, path: Path, app: str, names: Sequence[str]) -> None:
        # Saving replaces the file, which must not replace a link to it.
        self._path = Path(os.path.realpath(path))
        self._app = app
        self._names = list(names)

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Makes other agents wait. The bound on regret holds only for sequential rounds."""
        try:
            lock = self._beside("lock").open("a")
        except OSError as error:
            raise self._unwritable(error) from None
        with lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                say(f"waiting for another agent that uses {self._path}")
                fcntl.flock(lock, fcntl.LOCK_EX)
            yield

    def load(self) -> Exp3:
        if not os.path.lexists(self._path):
            return Exp3.new(len(self._names))
        try:
            app, rounds, losses = _parse(read_text(self._path))
        except (ValueError, RecursionError):
            raise UsageError(f"{self._path} is not an agent's state; {START_AGAIN}") from None
        if app != self._app or losses.keys() != set(self._names):
            known = f"the app {app!r} and the indexes {sorted(losses)}"
            raise UsageError(f"{self._path} is for {known}; {START_AGAIN}")
        return Exp3(tuple(losses[name] for name in self._names), rounds)

    def save(self, state: Exp3) -> None:
        """Replaces the file atomically and durably. The caller holds the lock."""
        losses = dict(zip(self._names, state.losses, strict=True))
        document = {"format": FORMAT, "app": self._app, "rounds": state.rounds, "losses": losses}
        temporary = self._beside("new")
        try:
            temporary.write_text(json.dumps(document, indent=2) + "\n")
            _sync(temporary)
            temporary.replace(self._path)
            _sync(self._path.parent)
        except OSError as error:
            raise self._unwritable(error) from None

    def _beside(self, suffix: str) -> Path:
        return Path(f"{self._path}.{suffix}")

    def _unwritable(self, error: OSError) -> UsageError:
        remedy = "free some space, or name a writable file with --state"
        return UsageError(f"cannot write {self._path}: {error.strerror}; {remedy}")


def _parse(text: str) -> tuple[str, int, dict[str, float]]:
    match json.loads(text):
        case {"format": form, "app": str(app), "rounds": int(rounds), "losses": dict(losses)}:
            if form == FORMAT and 0 <= rounds < MAX_ROUNDS and all(map(_is_loss, losses.values())):
                return app, rounds, {name: float(loss) for name, loss in losses.items()}
    raise ValueError("not a state")


def _is_loss(value: object) -> bool:
    return isinstance(value, int | float) and 0 <= value <= sys.float_info.max


def _sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
