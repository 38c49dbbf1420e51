"""contended.py VERB MOUNT...: runs claudefs VERB on mounts that append to and tail a file."""

import mmap
import os
import subprocess
import sys
import time

SIZE = 128  # divides a page, so the kernel splits no record
verb, *mounts = sys.argv[1:]
finished = mmap.mmap(-1, 1)
counts = memoryview(mmap.mmap(-1, 8 * len(mounts))).cast("q")
seen = [0] * len(mounts)  # by one reader


def record(writer, number):
    return f"{writer} {number}".ljust(SIZE - 1).encode() + b"\n"


def append(fd, writer):
    assert os.pwritev(fd, [record(writer, counts[writer])], 0, os.RWF_APPEND) == SIZE
    counts[writer] += 1


def read(fd, _writer):
    acknowledged = sum(counts)
    length = max(acknowledged - sum(seen), 0) * SIZE + 8192
    for line in os.pread(fd, length, sum(seen) * SIZE).splitlines(keepends=True):
        writer = int(line[:1])
        assert line == record(writer, seen[writer]), f"{line.strip()} follows {seen}"
        seen[writer] += 1
    assert sum(seen) >= acknowledged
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
    for mount in mounts * 6:
        time.sleep(0.3)
        subprocess.check_output([f"{os.environ['T_BIN']}/claudefs", verb, f"./{mount}"])
finally:
    finished[0] = 1
statuses = [os.waitpid(pid, 0)[1] for pid in pids]
assert not any(statuses)
for mount in mounts:
    with open(f"{mount}/log", "rb") as file:
        lines = sorted(file, key=lambda line: line[0])
    assert lines == [record(w, n) for w, count in enumerate(counts) for n in range(count)]
