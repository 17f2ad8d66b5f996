"""Checks that CI really runs the blocks that a page attributes to another step."""

import re
import shlex
from pathlib import Path

from blocks import Block, ManualError

STEPS = "xtask/src/ci.rs"
NIGHTLY_STEPS = "xtask/src/nightly.rs"
CLUSTER_TASK = "xtask/src/e2e.rs"
CLUSTER_STEP = ["cargo", "xtask", "e2e"]
CLUSTER_CALL = "testing/manual/run.py --kubernetes"


def step_commands(repository: Path, file: str = STEPS) -> list[list[str]]:
    """The words of each command in `file`, whose entries are `step("name", limit, "command")`."""
    table = (repository / file).read_text().replace("\\\n", "")
    commands = re.findall(r'^ *step\("[^"]+", \d+, "([^"]+)"', table, re.MULTILINE)
    if not commands:
        raise ManualError(f"{file}: found no step")
    return [command.split() for command in commands]


def check_steps(block: Block, repository: Path) -> None:
    steps = step_commands(repository) + step_commands(repository, NIGHTLY_STEPS)
    for command in block.commands:
        if shlex.split(command.text, comments=True) not in steps:
            tables = f"{STEPS} or {NIGHTLY_STEPS}"
            raise ManualError(f"{command.place}: no step in {tables} runs exactly: {command.text}")
        if command.shown:
            raise ManualError(f"{command.place}: another step's output cannot be checked")


def check_kubernetes(block: Block, repository: Path) -> None:
    lines = (repository / CLUSTER_TASK).read_text().splitlines()
    code = (line for line in lines if not line.lstrip().startswith("//"))
    place = block.commands[0].place
    if not any(CLUSTER_CALL in line for line in code):
        raise ManualError(f"{place}: {CLUSTER_TASK} does not run `{CLUSTER_CALL}`")
    if CLUSTER_STEP not in step_commands(repository):
        raise ManualError(f"{place}: no step in {STEPS} runs `{' '.join(CLUSTER_STEP)}`")
