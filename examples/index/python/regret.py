"""Measures the regret of the agent's EXP3, and of round robin, against three adversaries.

Regret is the player's total loss minus that of the best single index in hindsight. The exit code is
0 if, for each adversary, EXP3's mean plus three standard errors is below the bound, and round
robin's mean minus three standard errors is above it.
"""

import argparse
import math
import random
import statistics
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol, Self

from exp3 import Draw, Exp3, bound

ARMS = 4
ROUNDS = 10_000

SAMPLE_EVERY = 100
MAX_SEEDS = 100_000


class Player(Protocol):
    def probabilities(self) -> list[float]: ...
    def draw(self, source: random.Random) -> Draw: ...
    def after(self, draw: Draw, loss: float) -> Self: ...


@dataclass(frozen=True)
class RoundRobin:
    turn: int = 0

    def probabilities(self) -> list[float]:
        return [float(arm == self.turn) for arm in range(ARMS)]

    def draw(self, source: random.Random) -> Draw:
        return Draw(self.turn, 1.0)

    def after(self, draw: Draw, loss: float) -> Self:
        return type(self)((self.turn + 1) % ARMS)


Adversary = Callable[[int, Player], Sequence[float]]
"""Each index's chance to fail in a round. It may inspect the player, but not the next draw."""


def noise(_round: int, _player: Player) -> Sequence[float]:
    return (0.1, 0.5, 0.5, 0.5)


def betrayal(round_: int, _player: Player) -> Sequence[float]:
    return (float(round_ >= ROUNDS // 2), 0.2, 1.0, 1.0)


def punishment(_round: int, player: Player) -> Sequence[float]:
    probabilities = player.probabilities()
    favorite = probabilities.index(max(probabilities))
    return [float(arm == favorite) for arm in range(ARMS)]


ADVERSARIES: dict[str, Adversary] = {
    "noise": noise,
    "betrayal at T/2": betrayal,
    "punishes the favorite": punishment,
}

Runs = list[list[int]]
"""For each seed, the regret after 0, `SAMPLE_EVERY`, ... and `ROUNDS` rounds."""


def play(player: Player, adversary: Adversary, seed: int) -> list[int]:
    draws, failures = random.Random(f"player {seed}"), random.Random(f"adversary {seed}")
    own, totals, regrets = 0, [0] * ARMS, [0]
    for round_ in range(ROUNDS):
        losses = [failures.random() < chance for chance in adversary(round_, player)]
        draw = player.draw(draws)
        player = player.after(draw, losses[draw.arm])
        own += losses[draw.arm]
        totals = [total + loss for total, loss in zip(totals, losses, strict=True)]
        if (round_ + 1) % SAMPLE_EVERY == 0:
            regrets.append(own - min(totals))
    return regrets


def measure(player: Player, adversary: Adversary, seeds: int) -> Runs:
    runs = []
    for seed in range(seeds):
        if sys.stderr.isatty():
            print(f"seed {seed + 1} of {seeds}  ", end="\r", file=sys.stderr)
        runs.append(play(player, adversary, seed))
    return runs


def interval(runs: Runs) -> tuple[float, float, float]:
    """The mean final regret, between its value minus and plus three standard errors."""
    finals = [run[-1] for run in runs]
    mean, margin = statistics.fmean(finals), 3 * statistics.stdev(finals) / math.sqrt(len(finals))
    return mean - margin, mean, mean + margin


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", metavar="N", type=int, default=200, help="default: 200")
    parser.add_argument("--plot", metavar="FILE", type=Path, help="write an SVG; needs matplotlib")
    arguments = parser.parse_args()
    if not 2 <= arguments.seeds <= MAX_SEEDS:
        parser.error(f"--seeds must be from 2 to {MAX_SEEDS}")
    if arguments.plot:
        if not arguments.plot.parent.is_dir():
            parser.error(f"--plot: create the directory {arguments.plot.parent} first")
        try:
            from regret_plot import plot
        except ModuleNotFoundError as missing:
            parser.error(f"{missing}; run `pip install matplotlib`")
    limit, holds, results = bound(ROUNDS, ARMS), True, {}
    print(f"K = {ARMS}, T = {ROUNDS}, {arguments.seeds} seeds; the bound is {limit:.0f}")
    print(f"{'adversary':<22}{'mean':>7}{'+ 3 SE':>8}{'worst':>7}{'round robin':>13}")
    for name, adversary in ADVERSARIES.items():
        ours = measure(Exp3.new(ARMS), adversary, arguments.seeds)
        naive = measure(RoundRobin(), adversary, arguments.seeds)
        (_, mean, high), (naive_low, naive_mean, _) = interval(ours), interval(naive)
        worst = max(run[-1] for run in ours)
        print(f"{name:<22}{mean:>7.0f}{high:>8.0f}{worst:>7}{naive_mean:>13.0f}", flush=True)
        holds &= high < limit < naive_low
        results[name] = (ours, naive)
    if arguments.plot:
        plot(arguments.plot, range(0, ROUNDS + 1, SAMPLE_EVERY), ARMS, results)
    print("passed" if holds else "failed: the bound does not separate EXP3 from round robin")
    return 0 if holds else 1


if __name__ == "__main__":
    sys.exit(main())
