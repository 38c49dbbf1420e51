"""The workloads of frozen.sh.

frozen.py write DIR FILES     makes the files, and lists them
frozen.py read DIR FILES N    prints the files per second with open(buffering=N)
frozen.py needed              lists what `import torch` needs of this environment
"""

import importlib
import os
import random
import sys
import time
from pathlib import Path

FILE_BYTES = 16 << 10
EPOCHS = 3


def names(files: int) -> list[str]:
    return [f"{number // 100}/{number}" for number in range(files)]


def write(top: Path, files: int) -> None:
    for name in names(files):
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_bytes(os.urandom(FILE_BYTES))
        print(name)


def read(top: Path, files: int, buffering: int) -> None:
    order = names(files) * EPOCHS
    random.Random(1).shuffle(order)
    os.chdir(top)
    start = time.perf_counter()
    for name in order:
        with open(name, "rb", buffering) as file:
            assert len(file.read()) == FILE_BYTES
    print(round(len(order) / (time.perf_counter() - start)))


def needed() -> None:
    """Whole packages, the mapped libraries, and all links to libraries."""
    importlib.import_module("torch")
    prefix, stdlib = Path(sys.prefix).resolve(), Path(os.__file__).resolve().parent
    site = stdlib / "site-packages"
    paths = {*stdlib.iterdir(), *prefix.glob("bin/python*"), *prefix.glob("bin/torch*")} - {site}
    paths |= {path for path in (prefix / "lib").iterdir() if path.is_symlink()}
    paths |= {path for path in site.iterdir() if path.stem in sys.modules}
    mapped = {Path(line.split()[-1]) for line in Path("/proc/self/maps").read_text().splitlines()}
    paths |= {path for path in mapped if prefix in path.parents and stdlib not in path.parents}
    for path in sorted(paths):
        print(path.relative_to(prefix))


if __name__ == "__main__":
    if sys.argv[1] == "write":
        write(Path(sys.argv[2]), int(sys.argv[3]))
    elif sys.argv[1] == "read":
        read(Path(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4]))
    else:
        needed()
