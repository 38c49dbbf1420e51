#!/usr/bin/env python3
"""Runs new seeds of a search, and prints the last lines of each run that fails.

Run it at the top of a checkout whose search programs are built. It tries the runs of
FOLDER/candidates (see lib/sim/searches.py) in turns.
"""

import sys

from lib.sim.searches import SearchError, explore, parse_arguments, read_candidates

SHOWN_LINES = 12


def main() -> None:
    options = parse_arguments(__doc__)
    commands = read_candidates(options.folder / "candidates").commands(options.start)
    n_runs = n_failed = 0
    for run in explore(options.programs, commands, options.seconds):
        n_runs += 1
        if run.status:
            n_failed += 1
            print(f"FAILED: {options.programs}/{run.command}")
            print(*(f"  {line}" for line in run.output.splitlines()[-SHOWN_LINES:]), sep="\n", flush=True)
    print(f"{options.folder}: {n_runs} runs from seed {options.start}, {n_failed} failed")
    sys.exit(1 if n_failed else 0)


if __name__ == "__main__":
    try:
        main()
    except (SearchError, OSError) as error:
        sys.exit(f"search: {error}")
