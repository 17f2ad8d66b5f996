#!/usr/bin/env python3
"""The agent's check for factor.py: `check.py /91` exits with 0 if its input is `[7, 13]`."""

import json
import math
import sys

# With these bases, the Miller-Rabin test is exact below 2 * 10**12.
BASES = (2, 3, 5, 7, 11)


def is_prime(number: int) -> bool:
    if number <= max(BASES) or number % 2 == 0:
        return number in BASES
    twos = ((number - 1) & (1 - number)).bit_length() - 1
    odd = (number - 1) >> twos
    return all(
        pow(base, odd, number) == 1
        or any(pow(base, odd << step, number) == number - 1 for step in range(twos))
        for base in BASES
    )


def is_factorization(number: int, factors: object) -> bool:
    return (
        isinstance(factors, list)
        and all(type(factor) is int for factor in factors)
        and math.prod(factors) == number
        and all(map(is_prime, factors))
    )


if __name__ == "__main__":
    try:
        correct = is_factorization(int(sys.argv[1].removeprefix("/")), json.load(sys.stdin))
    except (IndexError, ValueError):
        sys.exit("expected a target such as /91 as the argument, and JSON on standard input")
    sys.exit(0 if correct else "these are not its prime factors")
