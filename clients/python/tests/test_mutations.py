"""Edited responses, epochs files and recovery records get the verdicts of the Rust verifier."""

import json
import re
from base64 import b64decode, b64encode
from collections.abc import Iterator
from typing import Any

from byzantine import Epochs, Policy, VerificationError, verify_saved
from test_vectors import VECTORS, outcome

Original = dict[str, Any]


def edited(file: bytes, extra: int, start: int, end: int, inserted: bytes) -> bytes:
    if extra == 0:
        return file[:start] + inserted + file[end:]
    found = list(re.finditer(rb"(?<=extra )[A-Za-z0-9+/=]+", file))[extra - 1]
    text = edited(b64decode(found[0]), 0, start, end, inserted)
    return edited(file, 0, found.start(), found.end(), b64encode(text))


def mutations(*, of_responses: bool) -> Iterator[tuple[Original, Policy, bytes, str, str]]:
    """Each original and its policy, with an edited file, the verdict and a name for the edit.

    This package reads no saved files, so it gets only those that are still framed as curl's are.
    """
    for line in (VECTORS / "mutations.jsonl").read_bytes().splitlines():
        entry = json.loads(line)
        if isinstance(entry, dict):
            original, policy = entry, Policy.parse(entry["policy"])
            continue
        extra, start, end, inserted, expect, is_plain = entry
        if is_plain and ("certified" in original) == of_responses:
            file = original["file"].encode("latin-1")
            file = edited(file, extra, start, end, inserted.encode("latin-1"))
            yield original, policy, file, expect, f"{original['about']}: {entry}"


def test_edited_responses() -> None:
    cases, differing = list(mutations(of_responses=True)), []
    for original, policy, file, expect, name in cases:
        head, body = file.decode("latin-1").split("\r\n\r\n", 1)
        status, *lines = head.split("\r\n")
        headers = [line.split(": ", 1) for line in lines]
        response = {"status": int(status.split()[1]), "headers": headers, "body": body}
        found = outcome(original | {"response": response}, verify_saved, policy)
        if found != (expect, original["certified"] if expect == "verified" else None):
            differing.append((name, found))
    assert differing == []
    assert len(cases) >= 700


def test_edited_epochs_files_and_recovery_records() -> None:
    cases, differing = list(mutations(of_responses=False)), []
    for _, policy, file, expect, name in cases:
        epochs = Epochs(policy)
        try:
            epochs.load(file.decode(errors="replace"))
            found = epochs.current.origin
        except VerificationError as error:
            found = error.code
        if found != expect:
            differing.append((name, found))
    assert differing == []
    assert len(cases) >= 1500
