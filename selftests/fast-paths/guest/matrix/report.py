"""report.py test|bench CELLS: compares the output of measure.py with the plain path's."""

import sys
from collections import defaultdict, namedtuple

from patterns import PATTERNS

LIMIT = 1.1
WARM_SMALL_LIMIT = 0.25
Row = namedtuple("Row", "pattern programs state")
Cell = namedtuple("Cell", "fetched cost")
patterns = {pattern.name: pattern for pattern in PATTERNS}


def load(path):
    rows = defaultdict(dict)
    with open(path) as lines:
        for line in lines:
            column, *row, fetched, cost = line.split("\t")
            rows[Row(*row)][column] = Cell(int(fetched), int(cost))
    return rows


def allowed_bytes(row, column, plain):
    """A gate must fetch what is overwritten, which is why only pass_min=0 gives it such files."""
    if column == "forced" and (row.pattern, row.state) == ("overwrite", "cold"):
        return LIMIT * patterns[row.pattern].files * patterns[row.pattern].size
    return LIMIT * plain.fetched


def test(rows):
    results = [(rows["stream", "1", "cold"]["plain"].fetched > 0, "fetched bytes are counted")]
    for row, cells in rows.items():
        good = all(
            cell.fetched <= allowed_bytes(row, column, cells["plain"])
            for column, cell in cells.items()
        )
        sizes = ", ".join(f"{column} {cell.fetched >> 10}" for column, cell in cells.items())
        results.append((good, f"{', '.join(row)}: KiB fetched: {sizes}"))
    for number, (good, text) in enumerate(results, 1):
        print("ok" if good else "not ok", number, "-", text)
    print(f"1..{len(results)}")


def table_line(title, values):
    return f"{title:32}" + "".join(f"{value:>9}" for value in values)


def bench(rows):
    columns = next(iter(rows.values()))
    print("Instructions for one file on the plain path, and the ratios to that")
    print(table_line("pattern, programs, cache", [*columns, "target"]))
    for row, cells in rows.items():
        plain, *others = (cell.cost for cell in cells.values())
        is_warm_small = row.pattern.startswith("4 KiB") and row.state == "warm"
        target = WARM_SMALL_LIMIT if is_warm_small else LIMIT
        missed = "all" in cells and cells["all"].cost > target * plain
        values = [plain, *(f"{cost / plain:.2f}" for cost in others), target]
        print(table_line(", ".join(row), values) + (" missed" if missed else ""))
    print(table_line("KiB fetched", columns))
    for row, cells in rows.items():
        print(table_line(", ".join(row), (cell.fetched >> 10 for cell in cells.values())))


{"test": test, "bench": bench}[sys.argv[1]](load(sys.argv[2]))
