"""Reads the shell blocks of a Markdown page.

An `sh` block holds commands. A `console` block holds commands after `$ `, each followed by lines
of its output. A `text` or `yaml` block holds no commands. A comment `<!-- ci: MARK -->` on the
line before a block changes how it is checked; `Mark` lists the marks.

A page can show a real value that differs between runs, such as a time. Each such value needs a
line <!-- ci: `VALUE` varies as `PATTERN` --> before the block and its mark. The output must then
match that regular expression where the block shows the value.
"""

import re
from dataclasses import dataclass, field
from enum import Enum

FENCE = re.compile(r"(?P<indent>[\s>]*)(?P<fence>`{3,}|~{3,})\s*(?P<language>[^`]*)")
COMMENT = re.compile(r"\s*<!-- ci: (?P<mark>.*) -->\s*")
VARIES = re.compile(r"\s*<!-- ci: `(?P<value>[^`]+)` varies as `(?P<pattern>[^`]+)` -->\s*")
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


Varying = dict[str, str]
"""Shown values that differ between runs, each with the regular expression that it must match."""


@dataclass
class Command:
    place: str
    text: str
    shown: list[str] = field(default_factory=list)
    varying: Varying = field(default_factory=dict)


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
        varying = take_varying(lines)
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
        assign_varying(varying, commands, place)
        blocks.append(Block(mark, commands))
    if not blocks:
        raise ManualError(f"{name}: found no shell block")
    return blocks


def take_varying(lines: Lines) -> Varying:
    varying: Varying = {}
    while comment := VARIES.fullmatch(lines[0][1]):
        place, _ = lines.pop(0)
        if not lines or not (FENCE.fullmatch(lines[0][1]) or COMMENT.fullmatch(lines[0][1])):
            raise ManualError(f"{place}: a varying value must be on the line before a block")
        value, pattern = comment["value"], comment["pattern"]
        try:
            matches = re.fullmatch(pattern, value)
        except re.error as error:
            raise ManualError(f"{place}: the pattern is invalid: {error}") from None
        if not matches:
            raise ManualError(f"{place}: the shown value does not match its own pattern")
        varying[value] = pattern
    return varying


def assign_varying(varying: Varying, commands: list[Command], place: str) -> None:
    """Gives each value to the command that shows it. A second occurrence would weaken the check."""
    for value, pattern in varying.items():
        showing = [it for it in commands for _ in range("\n".join(it.shown).count(value))]
        if len(showing) != 1:
            raise ManualError(f"{place}: the output must show `{value}` exactly once")
        showing[0].varying[value] = pattern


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


def first_missing(shown: list[str], output: str, varying: Varying | None = None) -> str | None:
    """Returns the first shown line that the output lacks, in order.

    The output may have more lines. `…` matches any text in a line, and spacing does not count.
    """
    patterns = {"…": ".*", **(varying or {})}
    placeholder = re.compile(f"({'|'.join(map(re.escape, patterns))})")
    remaining = (" ".join(line.split()) for line in output.splitlines())
    for line in shown:
        if line.strip() == "…":
            continue
        parts = placeholder.split(" ".join(line.split()))
        pattern = "".join(f"(?:{patterns.get(part, re.escape(part))})" for part in parts)
        if not any(re.fullmatch(pattern, candidate) for candidate in remaining):
            return line
    return None
