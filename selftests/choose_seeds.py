#!/usr/bin/env python3
"""Chooses the seeds that a search runs in the gate, for the rare states that they reach.

Run it at the top of a checkout whose search programs are built. It tries the runs of
FOLDER/candidates (see lib/sim/searches.py). A greedy weighted set cover then selects runs within the
budget, and writes them to FOLDER/gate.seeds. A failing candidate is a finding of the search: its
output is printed, and nothing is written.
"""

import math
import sys
from collections import Counter

from lib.sim.searches import Run, SearchError, explore, parse_arguments, read_candidates


def runs_by_state(runs: list[Run]) -> Counter[str]:
    return Counter(state for run in runs for state in run.states)


def choose(runs: list[Run], budget_seconds: float) -> list[Run]:
    """Repeatedly takes the run with the highest gain for each CPU-second that still fits."""
    weights = {state: math.sqrt(len(runs) / count) for state, count in runs_by_state(runs).items()}
    covered: Counter[str] = Counter()
    chosen: list[Run] = []

    def gain_per_second(run: Run) -> float:
        # Reaching a state often in one run helps a little, and so does reaching it in another run.
        gain = sum(
            weights[state] * (1 + math.log10(count) / 2) / (1 + covered[state]) ** 2
            for state, count in run.states.items()
        )
        return gain / run.cpu_seconds

    while fitting := [run for run in runs if run.states and run.cpu_seconds <= budget_seconds and run not in chosen]:
        best = max(fitting, key=gain_per_second)
        chosen.append(best)
        covered.update(best.states.keys())
        budget_seconds -= best.cpu_seconds
    return chosen


def summarize(runs: list[Run], chosen: list[Run]) -> str:
    return (
        f"{len(chosen)} of {len(runs)} runs reach {len(runs_by_state(chosen))} of {len(runs_by_state(runs))} "
        f"rare states in {sum(run.cpu_seconds for run in chosen):.1f} CPU-seconds."
    )


def print_states(runs: list[Run], chosen: list[Run]) -> None:
    covered = runs_by_state(chosen)
    print("candidates  chosen  state")
    for state, count in reversed(runs_by_state(runs).most_common()):
        print(f"{count:10}  {covered[state]:6}  {state}")


def main() -> None:
    options = parse_arguments(__doc__)
    candidates = read_candidates(options.folder / "candidates")
    runs: list[Run] = []
    for run in explore(options.programs, candidates.commands(options.start), options.seconds):
        if run.status:
            sys.stderr.write(run.output)
            raise SearchError(f"{run.command} failed with status {run.status}")
        runs.append(run)
    chosen = choose(runs, candidates.budget_seconds)
    if not chosen:
        raise SearchError("no run within the budget has written a rare state to T_STATES")
    summary = summarize(runs, chosen)
    lines = ["# Written by `make choose-seeds`; do not edit.", f"# {summary}"]
    lines += [run.command for run in runs if run in chosen]
    (options.folder / "gate.seeds").write_text("\n".join(lines) + "\n")
    print_states(runs, chosen)
    print(f"{options.folder}: {summary}")


if __name__ == "__main__":
    try:
        main()
    except (SearchError, OSError) as error:
        sys.exit(f"choose_seeds: {error}")
