"""writes.py overwrite|append: mounts a and b write one file until the file `stop` appears.

overwrite  a stores ascending numbers at one offset, and b erases each that it sees. A number that
           b sees twice was written twice.
append     a appends records that the kernel splits into three requests, and b appends lines.
           Every record must be stored once, and in one piece.
"""

import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

PIECES = 600  # a request has at most 256 buffers
WIDTH = 8


def until_stopped():
    number = 0
    while not os.path.exists("stop"):
        number += 1
        yield number


def count_up():
    fd = os.open("a/overwrite", os.O_WRONLY | os.O_CREAT)
    for number in until_stopped():
        os.pwrite(fd, number.to_bytes(WIDTH, "little"), 0)


def erase():
    fd, erased = os.open("b/overwrite", os.O_RDWR | os.O_CREAT | os.O_DIRECT), 0
    for _ in until_stopped():
        if number := int.from_bytes(os.pread(fd, WIDTH, 0), "little"):
            assert number > erased, f"write {number} was repeated"
            os.pwrite(fd, bytes(WIDTH), 0)
            erased = number
    assert erased


def append_records():
    fd, number = os.open("a/append", os.O_WRONLY | os.O_CREAT | os.O_APPEND), 0
    for number in until_stopped():
        assert os.writev(fd, [b"%0*d" % (WIDTH, number)] * PIECES + [b"\n"]) == PIECES * WIDTH + 1
    return number


def append_lines():
    fd, number = os.open("b/append", os.O_WRONLY | os.O_CREAT | os.O_APPEND), 0
    for number in until_stopped():
        os.write(fd, b"b\n")
    return number


def together(*jobs):
    with ThreadPoolExecutor(len(jobs)) as pool:
        return [future.result() for future in [pool.submit(job) for job in jobs]]


if sys.argv[1] == "overwrite":
    together(count_up, erase)
else:
    n_records, n_lines = together(append_records, append_lines)
    lines = Path("b/append").read_bytes().splitlines()
    records = [line for line in lines if line != b"b"]
    for number, record in enumerate(records, 1):
        assert record == b"%0*d" % (WIDTH, number) * PIECES, f"record {number} has {len(record)} bytes"
    assert n_records and n_lines
    assert (len(records), len(lines)) == (n_records, n_records + n_lines)
