"""shared_page.py ROUNDS A B: two mounts count in one page, and read each other's last number."""

import mmap
import os
import struct
import sys
import time

from rounds import race

paths = [f"{mount}/shared-page" for mount in sys.argv[2:]]
written = memoryview(mmap.mmap(-1, 16)).cast("q")
PLACES = (2 * mmap.PAGESIZE + 8, 2 * mmap.PAGESIZE + 1000)


def write(fd, side):
    number = written[side] + 1
    # Every third write on A also covers the page before, and every third on B the page after.
    padding = bytes(0 if number % 3 else mmap.PAGESIZE)
    if side:
        os.pwrite(fd, struct.pack("q", number) + padding, PLACES[side])
    else:
        os.pwrite(fd, padding + struct.pack("q", number), PLACES[side] - len(padding))
    written[side] = number


def read(fd, side):
    expected = written[1 - side]
    (number,) = struct.unpack("q", os.pread(fd, 8, PLACES[1 - side]))
    assert number >= expected, f"{paths[side]}: {number} after the write of {expected}"


def repeat(step, side):
    fd = os.open(paths[side], os.O_RDWR)
    while True:
        step(fd, side)
        time.sleep(0.0002)
        yield


with open(paths[0], "wb") as file:
    file.write(bytes(8 * mmap.PAGESIZE))
race(int(sys.argv[1]), *(repeat(step, side) for step in (write, read, read) for side in (0, 1)))
print("writes:", *written)
