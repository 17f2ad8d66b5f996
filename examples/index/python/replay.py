"""Runs `byz audit --replay` through enough gateways that no faulty one decides the result."""

import json
import subprocess
import tempfile
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from console import UsageError, say

Audit = dict[str, Any]
"""The output of `byz audit --replay --output json`."""

EXIT_CODES = {"passed": 0, "wrong": 1, "undecided": 3}


class Refused(UsageError):
    """`byz audit` did not accept its arguments."""


@dataclass(frozen=True)
class Replay:
    byz: str
    membership: str
    gateways: Sequence[str]
    faults: int
    arguments: Sequence[str]
    """Further options of `byz audit`, and the app's command."""

    def audit(self, checkpoints: Iterable[str]) -> Audit:
        with tempfile.TemporaryDirectory(prefix="auditor-") as directory:
            files = [("membership", self.membership), *(("checkpoint", it) for it in checkpoints)]
            options = []
            for number, (option, text) in enumerate(files):
                path = Path(directory, f"{option}-{number}")
                path.write_bytes(text.encode(errors="replace"))
                options += [f"--{option}", str(path)]
            return agreed((self._through(url, options) for url in self.gateways), self.faults)

    def _through(self, gateway: str, options: list[str]) -> Audit:
        say(f"replaying {gateway} (complaints: {options.count('--checkpoint')})")
        command = [self.byz, "audit", f"--replay={gateway}", "--output", "json", *options]
        try:
            # Standard error stays the terminal, which shows the progress.
            done = subprocess.run([*command, *self.arguments], stdout=subprocess.PIPE)
        except OSError as error:
            raise UsageError(f"cannot run {self.byz}: {error.strerror}; use --byz") from None
        try:
            audit = json.loads(done.stdout)
        except ValueError:
            audit = None
        if (
            not isinstance(audit, dict)
            or EXIT_CODES.get(audit.get("result", "")) != done.returncode
        ):
            raise Refused(f"byz audit gave no result (exit code {done.returncode}); see above")
        return audit


def agreed(audits: Iterable[Audit], faults: int) -> Audit:
    """The first result that f+1 gateways lead to, or else an undecided one.

    Nobody signs a ledger's settings or its end, so one gateway can cause either result.
    """
    seen: list[Audit] = []
    for audit in audits:
        seen.append(audit)
        same = [one for one in seen if one["result"] == audit["result"]]
        if audit["result"] != "undecided" and len(same) > faults:
            return max(same, key=lambda one: one.get("leaves") or 0)
    undecided = [one for one in seen if one["result"] == "undecided"]
    why = {
        "cause": "gateways-disagree",
        "detail": f"no {faults + 1} gateways led to the same result",
        "next": "name all gateways, and audit again",
    }
    return undecided[0] if undecided else {"result": "undecided", "undecided": why}


def describe(audit: Audit) -> str:
    if audit["result"] == "passed":
        return f"passed; equal responses: {audit['equalResponses']}"
    if audit["result"] == "undecided":
        return "undecided, which is no pass: {detail}; {next}".format(**audit["undecided"])
    finding = audit["finding"]
    parts = [f"{finding['kind']} at sequence {finding['sequence']}", finding["request"]]
    return f"wrong: {', '.join(filter(None, parts))}"
