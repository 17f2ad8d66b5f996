"""Calls the best provider of an app, and learns by EXP3 which index to ask for it.

Each round draws an index, sends GET TARGET to its best provider, and gives the body to the check.
A body that passes is written to standard output, and each round is reported on standard error.
"""

import argparse
import random
import shlex
import shutil
import subprocess
import sys
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path

import calls
from calls import Failure, Index, Offer
from console import UsageError, printable, run, say
from pins import read_pins
from state_file import StateFile

EPILOG = """example:
  agent.py --indexes indexes.toml --app factor --check examples/index/factor/check.py /91

exit codes:
  0  every target got a response that passed the check
  1  a target did not, in any of its attempts
  2  invalid usage, or an unusable state file"""

MAX_ATTEMPTS = 100


@dataclass(frozen=True)
class Agent:
    indexes: list[Index]
    state: StateFile
    app: str
    check: list[str]
    deadline: float
    source: random.Random

    def play(self, target: str) -> bytes | None:
        """Plays one round, and returns the body unless the round was lost."""
        with self.state.locked():
            before = self.state.load()
            draw = before.draw(self.source)
            # A round is lost until it is won, so an index gains nothing by crashing the agent.
            self.state.save(before.after(draw, 1))
            index = self.indexes[draw.arm]
            line = f"index {index.name} (p = {draw.probability:.2f})"
            try:
                offer = index.best(self.app)
                line += f" chose {offer.policy.service} ({offer.id[:8]})"
                body = self._fetch(index, offer, target)
            except Failure as failure:
                say(f"{line}: loss 1, {failure}")
                return None
            except UsageError:
                self.state.save(before)
                raise
            self.state.save(before.after(draw, 0))
        say(f"{line}: loss 0")
        return body

    def _fetch(self, index: Index, offer: Offer, target: str) -> bytes:
        response = calls.call(offer, target, self.deadline)
        if 200 <= response.status < 300:
            objection = self._objection(target, response.body)
        else:
            objection = f"the status is {response.status}"
        if objection is None:
            return response.body
        try:
            index.complain(offer.id, response)
        except Failure as failure:
            raise Failure(f"{objection}; could not complain: {failure}") from None
        raise Failure(f"{objection}; complaint filed")

    def _objection(self, target: str, body: bytes) -> str | None:
        command = [*self.check, target]
        try:
            done = subprocess.run(command, input=body, capture_output=True, timeout=self.deadline)
        except subprocess.TimeoutExpired:
            return "the check timed out"
        except OSError as error:
            raise UsageError(f"cannot run {command[0]}: {error.strerror}; fix --check") from None
        if done.returncode == 0:
            return None
        last = done.stderr.decode(errors="replace").strip().rpartition("\n")[2]
        return f"the check failed ({last[:200] or f'exit code {done.returncode}'})"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, epilog=EPILOG, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    calls.add_arguments(parser)
    add = parser.add_argument
    check = "gets the target as its last argument and the body as its input; exits with 0 to accept"
    add("--check", metavar="COMMAND", type=_command, help=check)
    add("--state", metavar="FILE", type=Path, help="what was learned (default: INDEXES.APP.state)")
    add("--attempts", metavar="N", type=int, default=3, help="rounds for one target (default: 3)")
    add("--show", action="store_true", help="print each index's probability, and call nobody")
    add("targets", metavar="TARGET", type=_target, nargs="*", help="a path and query, such as /91")
    arguments = parser.parse_args()
    if arguments.show == bool(arguments.targets):
        parser.error("give either a TARGET or --show")
    if arguments.targets and not arguments.check:
        parser.error("give --check: a proof is not enough, because the index supplies the policy")
    if not 1 <= arguments.attempts <= MAX_ATTEMPTS:
        parser.error(f"--attempts must be from 1 to {MAX_ATTEMPTS}")
    return arguments


def _command(text: str) -> list[str]:
    try:
        words = shlex.split(text)
    except ValueError:
        raise argparse.ArgumentTypeError("close its quotation marks") from None
    if not words or not shutil.which(words[0]):
        raise argparse.ArgumentTypeError(f"{text!r} does not start with an executable program")
    return words


def _target(text: str) -> str:
    if not text.startswith("/") or text.startswith("//") or not text.isprintable():
        raise argparse.ArgumentTypeError(f"{text!r} is not a path such as /91")
    return text


def write(body: bytes) -> None:
    """A terminal gets no control characters."""
    if sys.stdout.isatty():
        print("\n".join(map(printable, body.decode(errors="replace").splitlines())))
    else:
        sys.stdout.buffer.write(body)
    sys.stdout.flush()


def main() -> int:
    arguments = parse_arguments()
    pins, app = read_pins(arguments.indexes), arguments.app
    path = arguments.state or Path(f"{arguments.indexes}.{app}.state")
    state = StateFile(path, app, [pin.name for pin in pins])
    if arguments.show:
        for pin, probability in zip(pins, state.load().probabilities(), strict=True):
            print(f"{probability:.4f} {printable(pin.name)}")
        return 0
    with ExitStack() as stack:
        indexes = [stack.enter_context(closing(Index(pin, arguments.deadline))) for pin in pins]
        # The bound on regret assumes that no index can predict the draws.
        source = random.SystemRandom()
        agent = Agent(indexes, state, app, arguments.check, arguments.deadline, source)
        unanswered = 0
        for target in arguments.targets:
            for _ in range(arguments.attempts):
                if (body := agent.play(target)) is not None:
                    write(body)
                    break
            else:
                unanswered += 1
    return 1 if unanswered else 0


if __name__ == "__main__":
    run(main)
