"""Decoding of a policy as editors, Git and Windows save it (§4)."""

import codecs
import re

from ._text import MAX_DECIMAL, require

MAX_POLICY_BYTES = 64 * 1024

# The same text in UTF-16, with its byte order mark.
MAX_FILE_BYTES = 2 * MAX_POLICY_BYTES + 2

ACCEPTANCE = re.compile("# accept-recovery ([0-9a-f]{64})")
ENDING = re.compile("# recovery-ended-epoch (0|[1-9][0-9]{0,18})")

TOO_LARGE = f"the policy is larger than {MAX_POLICY_BYTES} bytes"
HAS_NUL = "the policy has NUL bytes and is probably UTF-16; save it as UTF-8"
PASS_CONTENTS = "pass the policy's text to Policy.parse, or a path to Policy.read"


def read_policy(source: object) -> tuple[list[str], frozenset[str], frozenset[int]]:
    """The statements, and the accepted recoveries and the ended epochs that the comments name.

    A statement is a line that is neither blank nor a comment, with single spaces between its words.
    """
    if not isinstance(source, str | bytes | bytearray):
        raise ValueError(f"expected a policy, found {type(source).__name__}; {PASS_CONTENTS}")
    text = source.removeprefix("\ufeff") if isinstance(source, str) else _decode(bytes(source))
    require(len(text.encode(errors="replace")) <= MAX_POLICY_BYTES, TOO_LARGE)
    require("\0" not in text, HAS_NUL)
    empty = "the policy is empty; get it again from whoever operates the service"
    require(text.strip(" \t\n\f\r"), empty)
    lines = [re.sub("[ \t]+", " ", line).strip(" ") for line in re.split("\r\n?|\n", text)]
    found = [_statement(number, line) for number, line in enumerate(lines, 1)]
    may_be_path = len(lines) == 1 and not text.startswith(("log ", "#"))
    require(not may_be_path, f"the policy is a single line, perhaps a path; {PASS_CONTENTS}")
    recoveries = frozenset(it[1] for it in map(ACCEPTANCE.fullmatch, lines) if it)
    numbers = (int(it[1]) for it in map(ENDING.fullmatch, lines) if it)
    ended = frozenset(number for number in numbers if number <= MAX_DECIMAL)
    return [statement for statement in found if statement], recoveries, ended


def _decode(data: bytes) -> str:
    require(len(data) <= MAX_FILE_BYTES, TOO_LARGE)
    is_utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    try:
        return data.decode("utf-16" if is_utf16 else "utf-8-sig")
    except UnicodeDecodeError as error:
        encoding = error.encoding.upper()
        raise ValueError(f"the policy is not valid {encoding}; save it as UTF-8") from None


def _statement(number: int, statement: str) -> str:
    if statement.startswith("#"):
        return ""
    if foreign := re.search("[^\0-\x7f]", statement):
        character = f"the non-ASCII character U+{ord(foreign[0]):04X}"
        raise ValueError(f"the policy has {character} on line {number}; retype it")
    return statement
