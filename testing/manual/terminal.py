"""Runs one shell command on a pseudo-terminal, so that it prints what a reader would see."""

import contextlib
import os
import re
import signal
import subprocess
import termios
import threading
from pathlib import Path

ESCAPE_SEQUENCE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")
ROWS_AND_COLUMNS = (50, 200)
STOP_SECONDS = 60


class Terminal:
    def __init__(self, script: str, directory: Path, environment: dict[str, str]) -> None:
        screen, device = os.openpty()
        termios.tcsetwinsize(device, ROWS_AND_COLUMNS)
        self._process = subprocess.Popen(
            ["bash", "-o", "pipefail", "-c", script],
            cwd=directory,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=device,
            stderr=device,
            start_new_session=True,
        )
        os.close(device)
        self._received = bytearray()
        self._reader = threading.Thread(target=self._read, args=[screen], daemon=True)
        self._reader.start()

    def _read(self, screen: int) -> None:
        # Linux reports the end of a terminal's output as an error.
        with contextlib.suppress(OSError), open(screen, "rb", buffering=0) as file:
            while chunk := file.read(4096):
                self._received += chunk

    def output(self) -> str:
        return ESCAPE_SEQUENCE.sub("", bytes(self._received).decode(errors="replace"))

    def wait(self, seconds: float) -> int | None:
        """Returns the exit code, or None if the command is still running after `seconds`."""
        try:
            code = self._process.wait(seconds)
        except subprocess.TimeoutExpired:
            return None
        self._reader.join(STOP_SECONDS)
        return code

    def interrupt(self) -> int | None:
        """Presses Ctrl-C and returns the exit code, or None if the command had to be killed."""
        self._signal(signal.SIGINT)
        code = self.wait(STOP_SECONDS)
        if code is None:
            self._signal(signal.SIGKILL)
            self._process.wait()
        return code

    def _signal(self, number: signal.Signals) -> None:
        if self._process.poll() is None:
            os.killpg(self._process.pid, number)
