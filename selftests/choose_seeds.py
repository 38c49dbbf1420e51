#!/usr/bin/env python3
"""Chooses the seeds that a search runs in the gate, for the rare states that they reach.

Run it at the top of a checkout whose search programs are built. It reads FOLDER/candidates:

    # a comment
    budget SECONDS              the CPU time of all chosen runs together
    run PROGRAM ARGUMENTS...    {seed} is replaced; several such lines are used in turns

Each candidate runs in a process of its own, with T_STATES=FILE in its environment. It appends a line
"NAME COUNT" to that file for each rare state that it has reached. A greedy weighted set cover then
selects runs within the budget, and writes them to FOLDER/gate.seeds. A failing candidate is a
finding of the search: its output is printed, and nothing is written.
"""

import argparse
import itertools
import math
import os
import resource
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

# Starting a process and reading its TAP is not free, however short the run is.
OVERHEAD_SECONDS = 0.01


class ChoiceError(Exception):
    """An error that is reported to the user without a traceback."""


@dataclass(frozen=True)
class Candidates:
    budget_seconds: float
    templates: list[str]

    def commands(self, first_seed: int) -> Iterator[str]:
        for seed, template in zip(itertools.count(first_seed), itertools.cycle(self.templates)):
            yield template.replace("{seed}", str(seed))


@dataclass(frozen=True)
class Run:
    command: str
    cpu_seconds: float
    states: Counter[str]


def read_candidates(path: Path) -> Candidates:
    budget_seconds = 0.0
    templates: list[str] = []
    for number, line in enumerate(path.read_text().splitlines(), start=1):
        match line.split():
            case []:
                pass
            case [word, *_] if word.startswith("#"):
                pass
            case ["budget", seconds] if seconds.replace(".", "", 1).isdecimal():
                budget_seconds = float(seconds)
            case ["run", *words] if "{seed}" in line:
                templates.append(" ".join(words))
            case _:
                raise ChoiceError(f"{path}:{number}: expected 'budget SECONDS', or 'run PROGRAM ...' with {{seed}}")
    if not budget_seconds or not templates:
        raise ChoiceError(f"{path}: a budget and at least one run are required")
    return Candidates(budget_seconds, templates)


def read_states(path: Path, command: str) -> Counter[str]:
    states: Counter[str] = Counter()
    for line in path.read_text().splitlines():
        match line.split():
            case [name, count] if count.isdecimal():
                states[name] += int(count)
            case _:
                raise ChoiceError(f"{command}: expected 'NAME COUNT' in T_STATES, but found {line!r}")
    return +states


def children_cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(programs: Path, command: str) -> Run:
    program, *arguments = command.split()
    with tempfile.TemporaryDirectory(prefix="claudefs-seeds.") as directory:
        states = Path(directory, "states")
        states.touch()
        before = children_cpu_seconds()
        result = subprocess.run(
            [programs.resolve() / program, *arguments],
            cwd=directory,
            env=os.environ | {"T_STATES": str(states), "T_LANE": "gate", "TMPDIR": directory},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            errors="replace",
            check=False,
        )
        if result.returncode:
            sys.stderr.write(result.stdout)
            raise ChoiceError(f"{command} failed with status {result.returncode}")
        return Run(command, children_cpu_seconds() - before + OVERHEAD_SECONDS, read_states(states, command))


def explore(programs: Path, commands: Iterator[str], cpu_seconds: float) -> list[Run]:
    runs: list[Run] = []
    while cpu_seconds > 0:
        runs.append(measure(programs, next(commands)))
        cpu_seconds -= runs[-1].cpu_seconds
    return runs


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


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path, metavar="FOLDER", help="the folder of a search")
    parser.add_argument("--seconds", type=float, default=120, metavar="N", help="CPU time for candidates (120)")
    parser.add_argument("--start", type=int, default=1, metavar="SEED", help="the first seed (1)")
    parser.add_argument(
        "--programs",
        type=Path,
        default=Path("build/release/selftests"),
        metavar="DIR",
        help="where PROGRAM is (%(default)s)",
    )
    return parser.parse_args()


def main() -> None:
    options = parse_arguments()
    candidates = read_candidates(options.folder / "candidates")
    runs = explore(options.programs, candidates.commands(options.start), options.seconds)
    chosen = choose(runs, candidates.budget_seconds)
    if not chosen:
        raise ChoiceError("no run within the budget has written a rare state to T_STATES")
    summary = summarize(runs, chosen)
    lines = ["# Written by `make choose-seeds`; do not edit.", f"# {summary}"]
    lines += [run.command for run in runs if run in chosen]
    (options.folder / "gate.seeds").write_text("\n".join(lines) + "\n")
    print_states(runs, chosen)
    print(f"{options.folder}: {summary}")


if __name__ == "__main__":
    try:
        main()
    except (ChoiceError, OSError) as error:
        sys.exit(f"choose_seeds: {error}")
