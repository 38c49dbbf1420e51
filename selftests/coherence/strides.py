"""strides.py SECONDS HOW: mounts a and b write every other record; readers fetch the last one."""

import mmap
import os
import sys
import time

SIZE, RECORDS = 777, 20000
end = time.monotonic() + float(sys.argv[1])
how = sys.argv[2]
written = mmap.mmap(-1, RECORDS)


def record(number):
    return bytes([number % 255 + 1]) * SIZE


def write(fd, first):
    for number in range(first, RECORDS, 2):
        if how == "preallocated":
            os.posix_fallocate(fd, number * SIZE, SIZE)
        assert os.pwrite(fd, record(number), number * SIZE) == SIZE
        written[number] = 1
        if time.monotonic() > end:
            break


def read(fd, _first):
    while not finished[0]:
        number = written.rfind(b"\1", 0)
        got = os.pread(fd, SIZE, max(number, 0) * SIZE)
        if number >= 0:
            assert got == record(number), f"record {number} is misread"
        time.sleep(0.0003)


def watch(fd, _first):
    while not finished[0]:
        os.fstat(fd)
        time.sleep(0.0003)


def start(work, side):
    pid = os.fork()
    if not pid:
        work(os.open(f"{'ab'[side]}/{how}", os.O_RDWR if work is write else os.O_RDONLY), side)
        os._exit(0)
    return pid


finished = mmap.mmap(-1, 1)
stored = os.open(f"a/{how}", os.O_CREAT | os.O_RDONLY)
readers = [start(work, side) for work in (read, watch) for side in (0, 1)]
statuses = [os.waitpid(pid, 0)[1] for pid in [start(write, side) for side in (0, 1)]]
finished[0] = 1
assert not any(statuses + [os.waitpid(pid, 0)[1] for pid in readers])
for n in range(RECORDS):
    assert not written[n] or os.pread(stored, SIZE, n * SIZE) == record(n), f"record {n} differs"
