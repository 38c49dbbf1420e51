"""shared_page.py SECONDS A B: two mounts count in one page, and read each other's last number."""

import mmap
import os
import struct
import sys
import time

end = time.monotonic() + float(sys.argv[1])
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


def start(step, side):
    pid = os.fork()
    if not pid:
        fd = os.open(paths[side], os.O_RDWR)
        while time.monotonic() < end or written[side] < 20:
            step(fd, side)
            time.sleep(0.0002)
        os._exit(0)
    return pid


with open(paths[0], "wb") as file:
    file.write(bytes(8 * mmap.PAGESIZE))
pids = [start(step, side) for step in (write, read, read) for side in (0, 1)]
statuses = [os.waitpid(pid, 0)[1] for pid in pids]
print("writes:", *written)
assert not any(statuses)
