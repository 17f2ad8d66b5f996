"""Reads the shell blocks of a Markdown page.

An `sh` block holds commands. A `console` block holds commands after `$ `, each followed by lines
of its output. A `text` or `yaml` block holds no commands. A comment `<!-- ci: MARK -->` on the
line before a block changes how it is checked; `Mark` lists the marks.
"""

import re
from dataclasses import dataclass, field
from enum import Enum

FENCE = re.compile(r"(?P<indent>[\s>]*)(?P<fence>`{3,}|~{3,})\s*(?P<language>[^`]*)")
COMMENT = re.compile(r"\s*<!-- ci: (?P<mark>.*) -->\s*")
HERE_DOCUMENT = re.compile(r"<<'(?P<end>\w+)'")
PROMPT = "$ "


class ManualError(Exception):
    """A page and the product disagree, or a page cannot be checked."""


class Mark(Enum):
    STEPS = "steps"
    """Each command is a step of `cargo xtask ci` or `nightly`, and is not run again."""
    KUBERNETES = "kubernetes"
    """Needs a cluster, so it runs only with `--kubernetes`."""
    FAILS = "fails"
    """The last command exits with 1."""
    EVENTUALLY = "eventually"
    """The commands are repeated until their output matches."""
    AFTER_CTRL_C = "after Ctrl-C"
    """The reader has stopped the commands that were still running."""


@dataclass
class Command:
    place: str
    text: str
    shown: list[str] = field(default_factory=list)


@dataclass
class Block:
    mark: Mark | None
    commands: list[Command]


Lines = list[tuple[str, str]]
"""Lines still to be read, each with its place as `page:number`."""


def read_blocks(name: str, text: str) -> list[Block]:
    """Returns the page's shell blocks in order; there is at least one."""
    lines = [(f"{name}:{number}", line) for number, line in enumerate(text.splitlines(), 1)]
    blocks = []
    while lines:
        mark = take_mark(lines)
        place, line = lines.pop(0)
        if not (opening := FENCE.fullmatch(line)):
            continue
        body = take_until(lines, opening["indent"] + opening["fence"], place)
        body = [(place, line.removeprefix(opening["indent"])) for place, line in body]
        language = opening["language"].strip()
        if language in ("text", "yaml") and not any(line.startswith(PROMPT) for _, line in body):
            continue
        if language not in ("sh", "console"):
            raise ManualError(f"{place}: this block would not be run; make it `sh` or `console`")
        commands = read_commands(body, PROMPT if language == "console" else "")
        if not commands:
            raise ManualError(f"{place}: this block has no command")
        blocks.append(Block(mark, commands))
    if not blocks:
        raise ManualError(f"{name}: found no shell block")
    return blocks


def take_mark(lines: Lines) -> Mark | None:
    place, line = lines[0]
    if not (comment := COMMENT.fullmatch(line)):
        return None
    lines.pop(0)
    if not lines or not FENCE.fullmatch(lines[0][1]):
        raise ManualError(f"{place}: a mark must be on the line before a block")
    try:
        return Mark(comment["mark"])
    except ValueError:
        known = ", ".join(mark.value for mark in Mark)
        raise ManualError(f"{place}: unknown mark; use one of: {known}") from None


def take_until(lines: Lines, end: str, place: str) -> Lines:
    """Removes the lines up to and including `end`, and returns those before it."""
    taken: Lines = []
    while lines:
        line = lines.pop(0)
        if line[1] == end:
            return taken
        taken.append(line)
    raise ManualError(f"{place}: the closing {end} is missing")


def read_commands(lines: Lines, prompt: str) -> list[Command]:
    commands: list[Command] = []
    while lines:
        place, line = lines.pop(0)
        if not line.strip():
            continue
        if not line.startswith(prompt):
            if not commands:
                raise ManualError(f"{place}: this output follows no command")
            commands[-1].shown.append(line)
            continue
        parts = [line.removeprefix(prompt)]
        while parts[-1].endswith("\\") and lines:
            parts.append(lines.pop(0)[1])
        if document := HERE_DOCUMENT.search(parts[-1]):
            parts += [line for _, line in take_until(lines, document["end"], place)]
            parts.append(document["end"])
        commands.append(Command(place, "\n".join(parts)))
    return commands


def first_missing(shown: list[str], output: str) -> str | None:
    """Returns the first shown line that the output lacks, in order.

    The output may have more lines. `…` matches any text in a line, and spacing does not count.
    """
    remaining = (" ".join(line.split()) for line in output.splitlines())
    for line in shown:
        if line.strip() == "…":
            continue
        pattern = ".*".join(map(re.escape, " ".join(line.split()).split("…")))
        if not any(re.fullmatch(pattern, candidate) for candidate in remaining):
            return line
    return None
