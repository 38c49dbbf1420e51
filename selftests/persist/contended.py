"""contended.py ROUNDS MOUNT...: upgrades mounts that all append to one file and read its end."""

import mmap
import os
import subprocess
import sys
import time

SIZE = 128  # divides a page, so the kernel splits no record
rounds, *mounts = sys.argv[1:]
finished = mmap.mmap(-1, 1)
counts = memoryview(mmap.mmap(-1, 8 * len(mounts))).cast("q")


def record(writer, number):
    return f"{writer} {number}".ljust(SIZE - 1).encode() + b"\n"


def append(fd, writer):
    assert os.pwritev(fd, [record(writer, counts[writer])], 0, os.RWF_APPEND) == SIZE
    counts[writer] += 1


def read(fd, _writer):
    os.pread(fd, 8192, max(sum(counts) - 1, 0) * SIZE)
    time.sleep(0.0003)


def start(step, writer):
    pid = os.fork()
    if not pid:
        fd = os.open(f"{mounts[writer]}/log", os.O_CREAT | os.O_RDWR)
        while not finished[0]:
            step(fd, writer)
        os._exit(0)
    return pid


pids = [start(step, writer) for step in (append, read) for writer in range(len(mounts))]
try:
    for mount in mounts * int(rounds):
        time.sleep(0.3)
        subprocess.run([f"{os.environ['T_BIN']}/claudefs", "upgrade", mount], check=True)
finally:
    finished[0] = 1
statuses = [os.waitpid(pid, 0)[1] for pid in pids]
assert not any(statuses)
for mount in mounts:
    with open(f"{mount}/log", "rb") as file:
        lines = sorted(file, key=lambda line: line[0])
    assert lines == [record(w, n) for w, count in enumerate(counts) for n in range(count)]
