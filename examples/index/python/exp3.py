"""EXP3 with a decreasing learning rate, for losses between 0 and 1.

Against any adversary, its expected loss in T rounds exceeds that of any fixed one of the K arms by
at most `bound(T, K)`. It needs no T in advance.
"""

import math
import random
from dataclasses import dataclass
from typing import Self


@dataclass(frozen=True)
class Draw:
    arm: int
    probability: float


@dataclass(frozen=True)
class Exp3:
    losses: tuple[float, ...]
    """An unbiased estimate of each arm's total loss."""
    rounds: int = 0

    @classmethod
    def new(cls, arms: int) -> Self:
        return cls((0.0,) * arms)

    def probabilities(self) -> list[float]:
        """The distribution of the next draw."""
        arms, least = len(self.losses), min(self.losses)
        rate = math.sqrt(math.log(arms) / ((self.rounds + 1) * arms))
        # Relative to the least loss, the weights cannot all underflow.
        weights = [math.exp(rate * (least - loss)) for loss in self.losses]
        total = sum(weights)
        return [weight / total for weight in weights]

    def draw(self, source: random.Random) -> Draw:
        probabilities = self.probabilities()
        [arm] = source.choices(range(len(probabilities)), probabilities)
        return Draw(arm, probabilities[arm])

    def after(self, draw: Draw, loss: float) -> Self:
        """The state after a round in which the drawn arm had this loss."""
        losses = list(self.losses)
        losses[draw.arm] += loss / draw.probability
        return type(self)(tuple(losses), self.rounds + 1)


def bound(rounds: int, arms: int) -> float:
    return 2 * math.sqrt(rounds * arms * math.log(arms))
