"""contended.py VERB FLAG MOUNT...: runs claudefs VERB on mounts that append to and tail a file.

FLAG is O_APPEND or RWF_APPEND. Records cross pages. The checks are:

* fstat(2) covers every append that has returned, at all times.
* While no append is in progress, every mount reads the same bytes: all that each writer has
  appended, once and in order, and nothing else.
* O_APPEND records are contiguous. The kernel splits a buffered RWF_APPEND at a page boundary, and
  another mount's append can land between the pieces.

An unlocked read that overlaps an append must succeed, but may return anything. Such reads fill the
page cache that the later checks read.
"""

import mmap
import os
import subprocess
import sys
import time

SIZE = 101
PERIOD = 83  # of a writer's bytes; each of up to three writers has its own values
UPGRADES, CHECKS = 6, 2  # for each mount; after each upgrade
verb, flag, *mounts = sys.argv[1:]
writers = range(len(mounts))
atomic = {"O_APPEND": True, "RWF_APPEND": False}[flag]
OWNERS = bytes((value - 1) // PERIOD % 256 for value in range(256))


def shared(count):
    return memoryview(mmap.mmap(-1, 8 * count)).cast("q")


finished = shared(1)
pause = shared(1)  # the number of the pause that is wanted, or 0
paused = shared(len(mounts))  # the last one that each writer has entered
counts = shared(len(mounts))


def stream(writer, start, end):
    period = bytes(range(1 + writer * PERIOD, 1 + (writer + 1) * PERIOD))
    return (period * ((end - start) // PERIOD + 2))[start % PERIOD :][: end - start]


def append(fd, writer):
    if number := pause[0]:
        paused[writer] = number
        time.sleep(0.001)
        return
    record = stream(writer, counts[writer] * SIZE, (counts[writer] + 1) * SIZE)
    written = os.write(fd, record) if atomic else os.pwritev(fd, [record], 0, os.RWF_APPEND)
    assert written == SIZE
    counts[writer] += 1


def tail(fd, writer):
    least = sum(counts) * SIZE
    os.pread(fd, 8192, max(least - 4096, 0))
    size = os.fstat(fd).st_size
    most = (sum(counts) + len(mounts)) * SIZE
    assert least <= size <= most, f"{mounts[writer]}: size {size} is not in {least}..{most}"
    time.sleep(0.0003)


def open_log(mount, flags):
    return os.open(f"{mount}/{flag}", os.O_CREAT | flags)


def start(step, writer, flags):
    pid = os.fork()
    if not pid:
        fd = open_log(mounts[writer], flags)
        while not finished[0]:
            step(fd, writer)
        os._exit(0)
    return pid


def wait_until(condition):
    while not condition():
        assert not os.waitpid(-1, os.WNOHANG)[0], "a writer or reader has failed"
        time.sleep(0.001)


def await_appends():
    before = list(counts)
    time.sleep(0.1)
    wait_until(lambda: all(counts[w] >= before[w] + 2 for w in writers))


def check(since):
    """Verifies the appends after the counts `since`. None may be in progress."""
    offset, length = sum(since) * SIZE, (sum(counts) - sum(since)) * SIZE
    data, *others = [os.pread(fd, length + 1, offset) for fd in checkers]
    assert len(data) == length, f"{len(data)} bytes follow offset {offset}, not {length}"
    assert all(other == data for other in others), f"the mounts differ after offset {offset}"
    owners = data.translate(OWNERS)
    for w in writers:
        own = data.translate(None, bytes(v for v in range(256) if OWNERS[v] != w))
        assert own == stream(w, since[w] * SIZE, counts[w] * SIZE), f"writer {w} after {offset}"
    if atomic:
        assert all(owners[i::SIZE] == owners[::SIZE] for i in range(SIZE)), f"torn after {offset}"


def pause_and_check(since):
    number = pause[0] = paused[0] + 1
    wait_until(lambda: all(paused[w] == number for w in writers))
    check(since)
    checked = list(counts)
    pause[0] = 0
    return checked


def run():
    checked = [0] * len(mounts)
    for mount in mounts * UPGRADES:
        await_appends()
        subprocess.check_output([f"{os.environ['T_BIN']}/claudefs", verb, f"./{mount}"])
        for _ in range(CHECKS):
            await_appends()
            checked = pause_and_check(checked)


pids = [start(append, w, os.O_RDWR | (os.O_APPEND if atomic else 0)) for w in writers]
pids += [start(tail, w, os.O_RDONLY) for w in writers]
try:
    # The kernel can cache an RWF_APPEND in the wrong place for a while after the call has returned.
    checkers = [open_log(mount, os.O_RDONLY | (0 if atomic else os.O_DIRECT)) for mount in mounts]
    run()
finally:
    finished[0] = 1
statuses = [os.waitpid(pid, 0)[1] for pid in pids]
assert not any(statuses)
check([0] * len(mounts))
