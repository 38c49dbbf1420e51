"""stream.py write|read URL: creates a file of $MIB MiB, or reads it and prints MiB/s."""

import os
import sys
import time

import fsspec
from cold import drop_caches

MIB = int(os.environ["MIB"])
BLOCK_BYTES = 4 << 20  # as in streambench.c


def write(fs: fsspec.AbstractFileSystem, path: str) -> None:
    block = os.urandom(1 << 20)
    with fs.open(path, "wb") as file:
        file.writelines([block] * MIB)


def read(fs: fsspec.AbstractFileSystem, path: str) -> None:
    fs.info("/")
    drop_caches()
    start, total = time.monotonic(), 0
    with fs.open(path) as file:
        while block := file.read(BLOCK_BYTES):
            total += len(block)
    print(round(MIB / (time.monotonic() - start)))
    assert total == MIB << 20


if __name__ == "__main__":
    {"write": write, "read": read}[sys.argv[1]](*fsspec.core.url_to_fs(sys.argv[2]))
