"""Messages and exit codes of the agent and the auditor."""

import sys
from collections.abc import Callable
from typing import NoReturn

INVALID_USAGE = 2
INTERRUPTED = 130

MAX_LINE_CHARS = 600


class UsageError(Exception):
    """An argument or a local file is wrong. The message gives the cause and the next step."""


def say(line: str) -> None:
    """Prints one line to standard error. It may quote an index or a provider."""
    print(printable(line)[:MAX_LINE_CHARS], file=sys.stderr, flush=True)


def printable(text: str) -> str:
    return "".join(one if one.isprintable() else " " for one in text)


def run(main: Callable[[], int]) -> NoReturn:
    try:
        sys.exit(main())
    except UsageError as error:
        print(f"error: {error}", file=sys.stderr)
        sys.exit(INVALID_USAGE)
    except KeyboardInterrupt:
        sys.exit(INTERRUPTED)
