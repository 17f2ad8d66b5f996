"""Plots what regret.py has measured."""

import statistics
from collections.abc import Mapping, Sequence
from pathlib import Path

import matplotlib
from exp3 import bound
from matplotlib.figure import Figure

Runs = list[list[int]]

BLUE, ORANGE = "#0072b2", "#d55e00"

# Text stays text, and equal results give equal files.
matplotlib.rcParams.update({"svg.fonttype": "none", "svg.hashsalt": "regret"})


def plot(
    path: Path, rounds: Sequence[int], arms: int, results: Mapping[str, tuple[Runs, Runs]]
) -> None:
    figure = Figure(figsize=(9, 3.3), layout="constrained")
    panels = figure.subplots(1, len(results), sharey=True)
    limits = [bound(count, arms) for count in rounds]
    for panel, (name, (ours, naive)) in zip(panels, results.items(), strict=True):
        samples = list(zip(*ours, strict=True))
        low, high = list(map(min, samples)), list(map(max, samples))
        panel.plot(rounds, _means(ours), color=BLUE, label=f"EXP3, mean of {len(ours)} seeds")
        panel.fill_between(rounds, low, high, color=BLUE, alpha=0.18, lw=0, label="best to worst")
        panel.plot(rounds, limits, "--", color="black", label="bound on the mean")
        panel.plot(rounds, _means(naive), color=ORANGE, label="round robin (leaves the plot)")
        panel.set(title=name, xlabel="round", xlim=(0, rounds[-1]), ylim=(-1000, 1500))
        panel.set_xticks(rounds[:: len(rounds) // 2])
        panel.grid(alpha=0.3)
    panels[0].set_ylabel("regret")
    entries = panels[0].get_legend_handles_labels()
    figure.legend(*entries, loc="outside lower center", ncols=4, frameon=False)
    figure.savefig(path, format="svg", metadata={"Date": None, "Creator": None})


def _means(runs: Runs) -> list[float]:
    return [statistics.fmean(sample) for sample in zip(*runs, strict=True)]
