"""Runs the seeds of a search that FOLDER/candidates describes:

    # a comment
    budget SECONDS              the CPU time of the runs that the gate gets
    run PROGRAM ARGUMENTS...    {seed} is replaced; several such lines are used in turns

Each run has a process of its own, with T_STATES=FILE in its environment. It appends a line
"NAME COUNT" to that file for each rare state that it has reached.
"""

import argparse
import itertools
import os
import resource
import subprocess
import tempfile
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

# Starting a process and reading its TAP is not free, however short the run is.
OVERHEAD_SECONDS = 0.01


class SearchError(Exception):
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
    status: int
    output: str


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
                raise SearchError(f"{path}:{number}: expected 'budget SECONDS', or 'run PROGRAM ...' with {{seed}}")
    if not budget_seconds or not templates:
        raise SearchError(f"{path}: a budget and at least one run are required")
    return Candidates(budget_seconds, templates)


def read_states(path: Path, command: str) -> Counter[str]:
    states: Counter[str] = Counter()
    for line in path.read_text().splitlines():
        match line.split():
            case [name, count] if count.isdecimal():
                states[name] += int(count)
            case _:
                raise SearchError(f"{command}: expected 'NAME COUNT' in T_STATES, but found {line!r}")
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
        cpu_seconds = children_cpu_seconds() - before + OVERHEAD_SECONDS
        return Run(command, cpu_seconds, read_states(states, command), result.returncode, result.stdout)


def explore(programs: Path, commands: Iterator[str], cpu_seconds: float) -> Iterator[Run]:
    while cpu_seconds > 0:
        run = measure(programs, next(commands))
        cpu_seconds -= run.cpu_seconds
        yield run


def parse_arguments(description: str) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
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
