#!/usr/bin/env python3
"""Prints the share of the product's lines that the searches have reached, for each folder.

It reads the counters that a build with --coverage has left below OBJECTS. An object that no search
links has none, and does not count. MISSED gets each line that was not reached, with its text.
"""

import argparse
import json
import subprocess
from collections import Counter, defaultdict
from pathlib import Path

FOLDERS = (
    *(f"server/{name}" for name in ("leader", "meta", "raft", "store", "recovery", "cluster")),
    *(f"client/{name}" for name in ("core", "cache", "fs", "data")),
)


def folder_of(path: Path) -> str:
    return "/".join(path.parts[:2])


def read_counts(objects: Path) -> dict[Path, Counter[int]]:
    """Returns how often each line of each source has run. A header's lines are in many objects."""
    counters = sorted(objects.rglob("*.gcda"))
    reports = subprocess.run(["gcov", "--json-format", "--stdout", *counters], capture_output=True, check=True).stdout
    counts: dict[Path, Counter[int]] = defaultdict(Counter)
    for report in reports.splitlines():
        for source in json.loads(report)["files"]:
            path = Path(source["file"])
            if folder_of(path) in FOLDERS:
                for line in source["lines"]:
                    counts[path][line["line_number"]] += line["count"]
    return counts


def write_missed(counts: dict[Path, Counter[int]], destination: Path) -> None:
    with destination.open("w") as out:
        for path, lines in sorted(counts.items()):
            for number, text in enumerate(path.read_text().splitlines(), start=1):
                if number in lines and not lines[number]:
                    print(f"{path}:{number}:{text}", file=out)


def print_table(counts: dict[Path, Counter[int]]) -> None:
    total: Counter[str] = Counter()
    reached: Counter[str] = Counter()
    for path, lines in counts.items():
        for row in folder_of(path), "all":
            total[row] += len(lines)
            reached[row] += len(+lines)
    print(f"{'folder':16}{'lines':>8}{'reached':>9}")
    for row in *FOLDERS, "all":
        if total[row]:
            print(f"{row:16}{total[row]:8}{reached[row] / total[row]:9.1%}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("objects", type=Path, metavar="OBJECTS")
    parser.add_argument("missed", type=Path, metavar="MISSED")
    options = parser.parse_args()
    counts = read_counts(options.objects)
    write_missed(counts, options.missed)
    print_table(counts)
    print(f"The other lines are in {options.missed}.")


if __name__ == "__main__":
    main()
