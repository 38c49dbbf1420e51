"""strides.py ROUNDS HOW: mounts a and b write every other record, and read the newest ones.

HOW is one of:

  unaligned     the writes extend the file
  preallocated  so does an fallocate(2) before each write
  presized      the size never changes
  locked        the writes extend the file; writers lock their record, and readers the file

fstat(2) must cover every write that has returned. A read must be exact, unless it is unlocked and
overlaps a call that changes one of its pages or the size. A reader that meets only such calls makes
the writers pause, and then verifies what the earlier reads have left in the page cache.
"""

import fcntl
import itertools
import mmap
import os
import sys
import time

from rounds import race

SIZE, RECORDS = 777, 20000
LAG = 2 * (mmap.PAGESIZE // SIZE + 2)  # records; always in an earlier page
UNCHECKED_MAX = 4  # reads of one target in a row
SIDES = (0, 1)
how = sys.argv[2]
assert how in ("unaligned", "preallocated", "presized", "locked")


def shared(count):
    return memoryview(mmap.mmap(-1, 8 * count)).cast("q")


begun, ended = shared(2), shared(2)  # writes of each side; its write i is record 2 * i + side
wants_pause = shared(2)


def record(number):
    return bytes([number % 255 + 1]) * SIZE


def size_after(writes):
    if how == "presized":
        return RECORDS * SIZE
    return max((2 * writes[side] + side - 1) * SIZE if writes[side] else 0 for side in SIDES)


def content(first, count, writes):
    numbers = range(first, min(first + count, size_after(writes) // SIZE))
    return b"".join(record(n) if n // 2 < writes[n % 2] else bytes(SIZE) for n in numbers)


def pages(first, count):
    return set(range(first * SIZE // mmap.PAGESIZE, ((first + count) * SIZE - 1) // mmap.PAGESIZE + 1))


def raced(first, count, before, after):
    """Whether the writes between the counts `before` and `after` excuse a read."""
    numbers = [2 * i + side for side in SIDES for i in range(before[side], after[side])]
    return size_after(before) != size_after(after) or any(pages(n, 1) & pages(first, count) for n in numbers)


def lock(fd, kind, length=0, offset=0):
    if how == "locked":
        fcntl.lockf(fd, kind, length, offset)


def write(fd, side):
    for number in range(side, RECORDS, 2):
        lock(fd, fcntl.LOCK_EX, SIZE, number * SIZE)
        begun[side] += 1
        if how == "preallocated":
            os.posix_fallocate(fd, number * SIZE, SIZE)
        assert os.pwrite(fd, record(number), number * SIZE) == SIZE
        ended[side] += 1
        lock(fd, fcntl.LOCK_UN)
        yield
        while any(wants_pause):
            time.sleep(0.0003)


def read_once(fd, side, writer, lag):
    """Reads three records around one of `writer`. Returns whether the result was checked."""
    lock(fd, fcntl.LOCK_SH)
    before = list(ended)
    first = max(2 * before[writer] + writer - 3 - lag, 0)
    got = os.pread(fd, 3 * SIZE, first * SIZE)
    after = list(begun)
    lock(fd, fcntl.LOCK_UN)
    if how != "locked" and raced(first, 3, before, after):
        return False
    assert got == content(first, 3, before), f"{'ab'[side]} misreads from record {first}: {before}"
    return True


def read(fd, side):
    targets = list(itertools.product(SIDES, (0, LAG)))
    unchecked = dict.fromkeys(targets, 0)
    for target in itertools.cycle(targets):
        unchecked[target] = 0 if read_once(fd, side, *target) else unchecked[target] + 1
        wants_pause[side] = max(unchecked.values()) >= UNCHECKED_MAX
        if not wants_pause[side]:
            yield
        time.sleep(0.0003)


def watch(fd, side):
    while True:
        least = size_after(list(ended))
        size = os.fstat(fd).st_size
        most = size_after(list(begun))
        assert least <= size <= most, f"{'ab'[side]}: size {size} is not in {least}..{most}"
        yield
        time.sleep(0.0003)


def start(work, side):
    mode = os.O_RDWR if work is write else os.O_RDONLY
    yield from work(os.open(f"{'ab'[side]}/{how}", mode), side)


with open(f"a/{how}", "xb") as file:
    file.truncate(size_after(ended))
stored = [os.open(f"{mount}/{how}", os.O_RDONLY) for mount in "ab"]
race(int(sys.argv[1]), *(start(work, side) for work in (read, watch, write) for side in SIDES))
for mount, fd in zip("ab", stored, strict=True):
    assert os.pread(fd, RECORDS * SIZE + 1, 0) == content(0, RECORDS, ended), f"{mount} differs"
