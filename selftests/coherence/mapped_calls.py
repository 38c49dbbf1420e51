"""mapped_calls.py MOUNT CALL OTHER_MOUNT OTHER_CALL [both]: a scenario of mapped_calls.sh."""

import mmap
import os
import random
import re
import sys
import time
from pathlib import Path

MIB = 1 << 20
PAGES = [0, MIB, 2 * MIB]
SIZE = 4 * MIB
PAUSE_S = 0.0005 * int(os.environ.get("T_SLOW", "1"))

mount, own_call, other_mount, other_call, *both = sys.argv[1:]
parent = os.getpid()
here, there = (os.open(f"{top}/{parent}", os.O_RDWR | os.O_CREAT) for top in (mount, other_mount))
os.ftruncate(here, SIZE)
stop = mmap.mmap(-1, 1)
counts = memoryview(mmap.mmap(-1, 24)).cast("Q")
children = []


def repeat(step):
    number = len(children)
    children.append(os.fork())
    if not children[-1]:
        while not stop[0] and os.getppid() == parent:
            step()
            counts[number] += 1
            time.sleep(PAUSE_S)
        os._exit(0)


def keep_storing(fd, offsets):
    words = memoryview(mmap.mmap(fd, SIZE)).cast("Q")

    def store():
        words[random.choice(offsets) // 8] += 1

    repeat(store)


def may_write_back_copies():
    """The contract lets a copy of a page that the kernel writes back by itself undo another mount's write."""
    release = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2]))
    return release < (6, 16) and int(Path("/proc/sys/vm/dirty_writeback_centisecs").read_text())


def call(name, fd, off):
    if name == "read":
        os.pread(fd, 1, off)
    elif name == "write":
        os.pwrite(fd, b"w", off)
    else:
        os.ftruncate(fd, SIZE + random.randrange(MIB))


keep_storing(here, PAGES)
repeat(lambda: call(own_call, here, SIZE - 1))
if both:
    keep_storing(there, [3 * MIB])
offsets = [PAGES[turn % len(PAGES)] + 8 + turn for turn in range(3 if both else 30)]
for off in offsets:
    before = counts.tolist()[: len(children)]
    while any(now == then for now, then in zip(counts, before, strict=False)):
        time.sleep(PAUSE_S)
    call(other_call, there, off)
stop[0] = 1
assert not any(os.waitpid(child, 0)[1] for child in children)
os.fsync(here)
stored = b"".join(os.pread(there, 8, off) for off in PAGES)
assert sum(memoryview(stored).cast("Q")) == counts[0], "a store is lost"
if other_call == "write" and not may_write_back_copies():
    assert {os.pread(there, 1, off) for off in offsets} == {b"w"}, "a write is undone"
