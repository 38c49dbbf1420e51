"""Workloads for reads of evicted data. A file's content follows from its number and size.

Usage: tier_reads.py write DIR COUNT BYTES    creates DIR/0 and so on, in this order
       tier_reads.py read DIR COUNT BYTES [THREADS]    reads and checks them, by default in order
       tier_reads.py sample FILE COUNT    reads random pages with O_DIRECT
"""
import mmap
import os
import pathlib
import random
import sys
from concurrent.futures import ThreadPoolExecutor

PAGE = 4096


def content(number: int, size: int) -> bytes:
    pattern = random.Random(number).randbytes(PAGE + 1)
    return (pattern * (size // len(pattern) + 1))[:size]


def write(top: pathlib.Path, count: int, size: int) -> None:
    top.mkdir()
    for number in range(count):
        (top / str(number)).write_bytes(content(number, size))


def read(top: pathlib.Path, count: int, size: int, threads: int = 1) -> None:
    def check(number: int) -> None:
        if (top / str(number)).read_bytes() != content(number, size):
            raise ValueError(f"{top}/{number} has wrong bytes")

    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(check, range(count)))


def sample(path: pathlib.Path, count: int) -> None:
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECT)
    buffer, pages = mmap.mmap(-1, PAGE), path.stat().st_size // PAGE
    for page in random.Random(1).choices(range(pages), k=count):
        if os.preadv(descriptor, [buffer], page * PAGE) != PAGE:
            raise EOFError(f"{path}: page {page}")


def main() -> None:
    action, path, numbers = sys.argv[1], pathlib.Path(sys.argv[2]), map(int, sys.argv[3:])
    if action == "write":
        write(path, *numbers)
    elif action == "read":
        read(path, *numbers)
    else:
        sample(path, *numbers)


main()
