"""mapped_slices.py SCENARIO [DAEMON-PID]: see mapped_slices.sh."""

import fcntl
import mmap
import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

PAGE, PAGES = mmap.PAGESIZE, 128
SIZE, NAME = PAGE * PAGES, sys.argv[1]


def read_all(fd):
    """Read-ahead makes the large folios."""
    return b"".join(os.pread(fd, 4 * PAGE, off) for off in range(0, SIZE, 4 * PAGE))


def open_both(flags=os.O_RDWR):
    fds = [os.open(f"{mount}/{NAME}", flags) for mount in "ab"]
    for fd in fds:
        read_all(fd)
    return fds


def store_in_turns(fds):
    maps = [mmap.mmap(fd, SIZE) for fd in fds]
    for turn in 1, 2:
        for fd in fds:
            read_all(fd)
        for page in range(96, 112):
            maps[page % 2][page * PAGE] = turn
        for mapping in reversed(maps):
            mapping.flush()
        for fd in fds:
            got = read_all(fd)[96 * PAGE : 112 * PAGE : PAGE]
            assert got == bytes([turn]) * 16, got


def interleaved():
    store_in_turns(open_both())


def cached_earlier():
    for fd in open_both(os.O_RDONLY):
        os.close(fd)
    store_in_turns(open_both())


def written_earlier():
    fds = open_both()
    for page in range(96, 112):
        os.pwrite(fds[0], b"w", page * PAGE + 1)
    os.close(fds[0])
    store_in_turns(open_both())


def preallocated():
    fds = open_both()
    os.posix_fallocate(fds[0], 0, SIZE)
    store_in_turns(fds)


def restored():
    """A store that brings back what was read earlier is a change too."""
    here, there = open_both()
    off = 100 * PAGE + 9
    punch = ["fallocate", "-p", "-o", str(off), "-l", "1", f"a/{NAME}"]
    mapping = mmap.mmap(here, SIZE)

    def store():
        mapping[off] = 1
        mapping.flush()

    for erase in (
        lambda: os.pwrite(here, b"\0", off),
        lambda: subprocess.run(punch, check=True),
        lambda: (os.ftruncate(here, off), os.ftruncate(here, SIZE)),
    ):
        read_all(here)
        store()
        erase()
        store()
        assert os.pread(there, 1, off) == b"\1"


def counters():
    fds = open_both()
    for fd, step in zip(fds, (1, 3), strict=True):
        if os.fork():
            continue
        mapping = mmap.mmap(fd, SIZE)
        for n in range(32):
            off = (96 + n * step % 4) * PAGE
            read_all(fd)
            fcntl.lockf(fd, fcntl.LOCK_EX, PAGE, off)
            mapping[off] += 1
            mapping.flush()
            fcntl.lockf(fd, fcntl.LOCK_UN, PAGE, off)
        os._exit(0)
    assert not os.wait()[1] and not os.wait()[1]
    got = list(read_all(fds[0])[96 * PAGE : 100 * PAGE : PAGE])
    assert got == [16] * 4, got


def beside_writes():
    """Both mounts write(2) other bytes of one page, in a folio that a mapping keeps dirty."""
    fds = open_both()
    rounds, first = 32, 97 * PAGE
    mapping = mmap.mmap(fds[0], SIZE)
    for n in range(rounds):
        read_all(fds[1])
        read_all(fds[0])
        mapping[96 * PAGE] = n + 1
        with ThreadPoolExecutor() as pool:
            writes = [pool.submit(os.pwrite, fds[m], b"w", first + 2 * n + m) for m in (1, 0)]
        assert all(write.result() == 1 for write in writes)
        mapping.flush()
    got = os.pread(fds[1], 2 * rounds, first)
    assert got == b"w" * 2 * rounds, got


def takeover():
    """The daemon of `a` dies while it has a dirty folio, and `b` waits to write into it."""
    here, there = open_both()
    daemon = int(sys.argv[2])
    mapping = mmap.mmap(here, SIZE)
    mapping[96 * PAGE] = 1
    os.kill(daemon, signal.SIGKILL)
    os.pwrite(there, b"\2", 97 * PAGE)
    mapping.flush()
    got = read_all(there)[96 * PAGE : 98 * PAGE : PAGE]
    assert got == b"\1\2", got


with open(f"a/{NAME}", "wb") as new:
    new.truncate(SIZE)
globals()[NAME]()
