"""dirty_mapping.py SCENARIO MOUNT OTHER_MOUNT: the scenarios of dirty_mapping.sh."""

import ctypes
import fcntl
import mmap
import os
import random
import signal
import sys
import threading
import time

MIB = 1 << 20
SIZE = 48 * MIB
STRIDE = 128 << 10
SHARED = SIZE - 2 * MIB  # no store touches this MiB, which may be one folio
STORES = [off for off in range(0, SIZE, STRIDE) if off // MIB != SHARED // MIB]
PAUSE_S = 0.005 * int(os.environ.get("T_SLOW", "1"))
SYNC_FILE_RANGE_WRITE = 2

scenario = sys.argv[1]
here, there = (os.open(f"{mount}/{scenario}", os.O_RDWR | os.O_CREAT) for mount in sys.argv[2:])
os.ftruncate(here, SIZE)
mapping = mmap.mmap(here, SIZE)


def start_write_back(client):
    whole = ctypes.c_int64(0)
    ctypes.CDLL(None).sync_file_range(here, whole, whole, SYNC_FILE_RANGE_WRITE)
    os.kill(client, signal.SIGCONT)


def write_back_during_recall():
    client = int(os.environ["CLIENT_PID"])
    os.kill(client, signal.SIGSTOP)
    threading.Timer(0.3, start_write_back, [client]).start()


def change_there(turn):
    """A mount declines the recall of a write. For that of a store, it parks its write-backs."""
    if scenario in ("stored", "writing_back", "locked"):
        with mmap.mmap(there, SIZE) as pages:
            pages[SHARED + turn] = turn
            os.fsync(there)  # unlike flush(), it lets other threads run
    else:
        os.pwrite(there, bytes([turn]), SHARED + turn)


def take_turn(turn, mappings):
    """Both mounts read first, so the stores happen under a shared lease."""
    for fd in there, here:
        os.pread(fd, 1, SHARED)
    for shift, pages in mappings:
        for off in STORES:
            pages[off + shift] = turn
    if scenario == "writing_back":
        write_back_during_recall()
    change_there(turn)
    if scenario == "locked":
        fcntl.lockf(here, fcntl.LOCK_EX)
    assert mapping[SHARED + turn] == turn, "the other mount's write is not visible"
    os.pwrite(here, b"w", STORES[-2] + 1)
    assert os.pread(here, 1, STORES[-3]) == bytes([turn]), "a store is not visible"
    for _, pages in mappings:
        pages.flush()
    fcntl.lockf(here, fcntl.LOCK_UN)
    for shift, _ in mappings:
        assert {os.pread(there, 1, off + shift)[0] for off in STORES} == {turn}
    assert os.pread(there, 1, STORES[-2] + 1) == b"w"


def take_turns():
    mappings = [(0, mapping)]
    if scenario == "both":
        mappings.append((STRIDE // 2, mmap.mmap(there, SIZE)))
    for turn in 1, 2:
        take_turn(turn, mappings)


def change_dirty_pages():
    os.pread(there, 1, 0)
    mapping[0] = 1
    os.pwrite(there, b"\2", 1)
    mapping[2] = 3
    mapping.flush()
    assert os.pread(there, 3, 0) == b"\1\2\3"
    mapping[SHARED] = 1
    os.ftruncate(there, MIB)
    mapping.flush()
    assert os.fstat(there).st_size == MIB


def write_beside(processes):
    """The busy processes stop only after the writes, so an endless recall is a timeout."""
    counts = memoryview(mmap.mmap(-1, 8 * processes)).cast("Q")
    stop = mmap.mmap(-1, 1)
    words = memoryview(mapping).cast("Q")
    parent = os.getpid()
    for process in range(processes):
        if os.fork():
            continue
        while not stop[0] and os.getppid() == parent:
            index = random.choice(STORES) // 8 + process
            value = words[index]
            if scenario != "readers":
                words[index] = value + 1
            if scenario == "syncers" and random.random() < 0.02:
                mapping.flush((index - process) * 8, mmap.PAGESIZE)
            counts[process] += 1
            time.sleep(PAUSE_S)
        os._exit(0)
    for turn in 1, 2, 3:
        goal = sum(counts) + 200
        while sum(counts) < goal:
            time.sleep(0.01)
        os.pwrite(there, bytes([turn]), SHARED)
        assert mapping[SHARED] == turn, "the other mount's write is not visible"
    stop[0] = 1
    assert not any(os.wait()[1] for _ in range(processes))
    mapping.flush()
    if scenario != "readers":
        stored = b"".join(os.pread(there, 8 * processes, off) for off in STORES)
        assert sum(memoryview(stored).cast("Q")) == sum(counts)


if scenario in ("readers", "storers", "syncers"):
    write_beside(24)
elif scenario == "same_page":
    change_dirty_pages()
else:
    take_turns()
