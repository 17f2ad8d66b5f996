"""Follows a page as a reader does: one command after another, and servers in further terminals."""

import shlex
import time
from pathlib import Path

from blocks import Block, Command, ManualError, Mark, first_missing
from terminal import Terminal

SERVERS = ("byz run ", "byz proxy ")
"""Commands that keep running. The next command starts once their shown output has appeared."""

COMMAND_SECONDS = 600
OUTPUT_SECONDS = 120
PAUSE_SECONDS = 0.1


class Session:
    def __init__(self, directory: Path, environment: dict[str, str]) -> None:
        self._directory = directory
        self._directory_file = directory / ".working-directory"
        self._environment = environment
        self._servers: list[tuple[Command, Terminal]] = []

    def run(self, block: Block) -> None:
        if block.mark is Mark.AFTER_CTRL_C:
            self.stop_servers()
        for command in block.commands:
            print(f"{command.place}: $ {command.text.splitlines()[0]}", flush=True)
            fails = block.mark is Mark.FAILS and command is block.commands[-1]
            if command.text.startswith(SERVERS):
                self._start_server(command)
            elif block.mark is Mark.EVENTUALLY:
                self._repeat(command)
            else:
                self._finish(command, expected_code=int(fails))

    def stop_servers(self) -> None:
        """Presses Ctrl-C for each server. It must still be running, and then exit with 0."""
        while self._servers:
            command, terminal = self._servers.pop()
            if (code := terminal.wait(0)) is not None:
                raise failure(command, terminal, f"exited with {code} before Ctrl-C")
            if (code := terminal.interrupt()) != 0:
                raise failure(command, terminal, f"exited with {code} after Ctrl-C")

    def close(self) -> None:
        """Stops what a failure left running."""
        for _, terminal in self._servers:
            terminal.interrupt()

    def _start_server(self, command: Command) -> None:
        if not command.shown:
            raise ManualError(f"{command.place}: show the line by which a reader knows it is ready")
        terminal = Terminal(f"exec {command.text}", self._directory, self._environment)
        self._servers.append((command, terminal))
        deadline = time.monotonic() + OUTPUT_SECONDS
        while missing := first_missing(command.shown, terminal.output(), command.varying):
            if terminal.wait(PAUSE_SECONDS) is not None or time.monotonic() > deadline:
                raise failure(command, terminal, f"did not print: {missing}")

    def _repeat(self, command: Command) -> None:
        deadline = time.monotonic() + OUTPUT_SECONDS
        while True:
            try:
                return self._finish(command, expected_code=0)
            except ManualError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(PAUSE_SECONDS)

    def _finish(self, command: Command, expected_code: int) -> None:
        save_directory = shlex.quote(f"pwd > {shlex.quote(str(self._directory_file))}")
        script = f"trap {save_directory} EXIT\n{command.text}"
        terminal = Terminal(script, self._directory, self._environment)
        try:
            code = terminal.wait(COMMAND_SECONDS)
        finally:
            terminal.interrupt()
        if code is None:
            raise failure(command, terminal, f"did not finish in {COMMAND_SECONDS} s")
        if code != expected_code:
            raise failure(command, terminal, f"exited with {code}, not {expected_code}")
        if missing := first_missing(command.shown, terminal.output(), command.varying):
            raise failure(command, terminal, f"did not print: {missing}")
        self._directory = Path(self._directory_file.read_text().removesuffix("\n"))


def failure(command: Command, terminal: Terminal, what: str) -> ManualError:
    screen = f"$ {command.text}\n{terminal.output()}"
    return ManualError(f"{command.place}: the command {what}\n{screen}")
