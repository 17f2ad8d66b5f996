"""Audits a provider by replay, and sends the result to indexes as a signed report.

Each index's open complaints are included in the replay for that index. Options that are not listed
here, such as --project and --accept-recovery, go to `byz audit --replay`, as does the app's command
after `--`. An index that awaits the record of a recovery first gets it from the gateways.
"""

import argparse
import hashlib
import re
import sys
from collections.abc import Callable
from contextlib import ExitStack, closing
from functools import cache
from pathlib import Path

import calls
from calls import Failure, Index
from console import UsageError, run, say
from pins import read_pins
from replay import EXIT_CODES, Audit, Refused, Replay, describe
from text_file import read_text

EPILOG = """example:
  auditor.py --indexes indexes.toml --identity auditor.pem --app factor --membership membership \\
      --gateway https://factor.example --project examples/index/factor -- python3 factor.py

exit codes:
  0  passed, and reported to every index
  1  wrong
  2  invalid usage
  3  undecided, which is no pass
  4  an index did not get its report, and no replay was wrong or undecided"""

UNREPORTED = 4


def parse_arguments() -> tuple[argparse.Namespace, list[str]]:
    parser = argparse.ArgumentParser(
        description=__doc__,
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
        allow_abbrev=False,
    )
    calls.add_arguments(parser)
    add = parser.add_argument
    add("--identity", metavar="FILE", type=Path, required=True, help="the auditor's private key")
    first = "the provider's membership of epoch 0, from a source that you trust"
    add("--membership", metavar="FILE", type=Path, required=True, help=first)
    every = "a gateway of the provider; repeat it for all of them"
    add("--gateway", metavar="URL", action="append", required=True, help=every)
    add("--byz", metavar="PROGRAM", default="byz", help="the byz program (default: byz)")
    words = sys.argv[1:]
    end = words.index("--") if "--" in words else len(words)
    arguments, others = parser.parse_known_args(words[:end])
    return arguments, others + words[end:]


def plan(arguments: argparse.Namespace, others: list[str]) -> Replay:
    membership = read_text(arguments.membership).strip() + "\n"
    head = r"byzantine-membership/v1\nservice \S+\nepoch 0\nfaults ([0-9]{1,2})\n"
    if not (found := re.match(head, membership)):
        remedy = "use the file `membership` that the service was created with"
        raise UsageError(f"{arguments.membership} is not a membership of epoch 0; {remedy}")
    gateways = list(dict.fromkeys(url.rstrip("/") for url in arguments.gateway))
    # The service may have grown since epoch 0.
    faults = max(int(found[1]), (len(gateways) - 1) // 3)
    if len(gateways) <= faults:
        raise UsageError(f"f is {faults}, so give --gateway for at least {faults + 1} replicas")
    return Replay(arguments.byz, membership, gateways, faults, others)


def serve(
    index: Index, replay: Replay, app: str, audit_with: Callable[[frozenset[str]], Audit]
) -> int:
    """Audits and reports for one index, whose complaints must not spoil another's audit."""
    code = UNREPORTED
    try:
        known_as = hashlib.sha256(replay.membership.encode()).hexdigest()
        complaints = index.complaints(known_as, replay.gateways)
        try:
            audit = audit_with(frozenset(complaints.values()))
        except Refused as error:
            if not complaints:
                raise
            raise Failure(f"{error}; one of its complaints may be forged") from None
        say(describe(audit))
        code = EXIT_CODES[audit["result"]] or UNREPORTED
        provider = {"app": app, "membership": replay.membership, "gateways": replay.gateways}
        grounds = index.report({**provider, "audit": audit, "complaints": list(complaints)})
    except Failure as failure:
        say(f"index {index.name}: not reported: {failure}")
        return code
    standing = f"omitted ({', '.join(grounds)})" if grounds else "ranked"
    say(f"index {index.name}: reported; the provider is {standing}")
    return EXIT_CODES[audit["result"]]


def main() -> int:
    arguments, others = parse_arguments()
    replay, pins = plan(arguments, others), read_pins(arguments.indexes)
    identity, audit_with = calls.read_identity(arguments.identity), cache(replay.audit)
    with ExitStack() as stack:
        indexes = [Index(pin, arguments.deadline, identity) for pin in pins]
        for index in indexes:
            stack.enter_context(closing(index))
        codes = [serve(index, replay, arguments.app, audit_with) for index in indexes]
    return min(filter(None, codes), default=0)


if __name__ == "__main__":
    run(main)
