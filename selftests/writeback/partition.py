# SPDX-License-Identifier: MIT
"""partition.py MOUNT OTHER: processes repeat calls on MOUNT until SIGTERM, one kind each.

No call may be applied twice, and only a lock's holder may see an error. OTHER is a second mount.
The file `ready` appears whenever every process has made progress since it was removed.
"""
import contextlib
import fcntl
import mmap
import multiprocessing
import os
import pathlib
import random
import signal
import sys
import time

from locking import check, create, done, outcome

BLOCK = 1 << 17
CONTENT = random.Random(1).randbytes(2 * BLOCK)
MOUNT, OTHER = (pathlib.Path(path) for path in sys.argv[1:])


@contextlib.contextmanager
def opened(path, flags=0):
    fd = create(path, flags)
    yield fd
    os.close(fd)


def directories(home, steps):
    for _ in steps:
        (home / "d").mkdir()
        (home / "d").rmdir()


def creates(home, steps):
    for _ in steps:
        (home / "f").touch(exist_ok=False)
        (home / "f").unlink()


def renames(home, steps):
    (home / "0").touch()
    for step in steps:
        (home / str(step)).rename(home / str(step + 1))


def links(home, steps):
    (home / "f").touch()
    for _ in steps:
        os.link(home / "f", home / "l")
        (home / "l").unlink()


def xattrs(home, steps):
    for _ in steps:
        os.setxattr(home, "user.a", b"1", os.XATTR_CREATE)
        os.removexattr(home, "user.a")


def truncations(home, steps):
    with opened(home / "f") as fd:
        os.ftruncate(fd, 1 << 30)
        os.fsync(fd)
        for step in steps:
            os.ftruncate(fd, (1 << 30) - step)
            assert os.fstat(fd).st_size == (1 << 30) - step


def synced_writes(home, steps):
    with opened(home / "f") as fd:
        for step in steps:
            os.pwrite(fd, CONTENT, step % 100)
            os.fsync(fd)
    assert (OTHER / home.name / "f").read_bytes()[step % 100:].startswith(CONTENT)


def direct_reads(home, steps):
    (OTHER / home.name / "f").write_bytes(CONTENT * 4)
    buffer = mmap.mmap(-1, len(CONTENT))
    with opened(home / "f", os.O_DIRECT) as fd:
        for _ in steps:
            buffer[:] = bytes(len(CONTENT))
            os.preadv(fd, [buffer], 0)
            assert buffer[:] == CONTENT


def cold_reads(home, steps):
    """Copies share their objects, so the file can be too large to be read twice."""
    (OTHER / home.name / "f").write_bytes(CONTENT * 16)
    size = len(CONTENT) * 16
    with opened(OTHER / home.name / "f") as fd:
        while size < 1 << 32:
            size += os.copy_file_range(fd, fd, min(size, 1 << 28), 0, size)
    with opened(home / "f") as fd:
        for _ in steps:
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
            assert os.pread(fd, BLOCK, random.randrange(0, size, len(CONTENT))) == CONTENT[:BLOCK]


def shared_appends(home, steps):
    """The other mount appends too, so each write is sent at once."""
    with opened(home / "f", os.O_APPEND | os.O_SYNC) as fd, \
            opened(OTHER / home.name / "f", os.O_APPEND) as other:
        for step in steps:
            os.write(fd, b"%d\n" % step)
            os.write(other, b"-\n")
    assert (home / "f").read_bytes() == b"".join(b"%d\n-\n" % n for n in range(step + 1))


def lock_wait(home, steps):
    with opened(OTHER / home.name / "f") as held, opened(home / "f") as wanted:
        fcntl.flock(held, fcntl.LOCK_EX)
        waiter = multiprocessing.Process(target=fcntl.flock, args=(wanted, fcntl.LOCK_EX))
        waiter.start()
        for _ in steps:
            assert waiter.is_alive()
            time.sleep(0.01)
        fcntl.flock(held, fcntl.LOCK_UN)
        waiter.join()
        assert waiter.exitcode == 0
        os.write(wanted, b"the lock is valid")


def lock_holder(home, steps):
    """A change that relied on a revoked lock is not repeated."""
    with opened(home / "lock") as fd:
        fcntl.lockf(fd, fcntl.LOCK_EX)
        results = {outcome(os.setxattr, home, "user.a", b"%d" % step) for step in steps}
    assert results == {"ok", "EIO"}, results


KINDS = (directories, creates, renames, links, xattrs, truncations, synced_writes, direct_reads,
         cold_reads, shared_appends, lock_wait)
if os.environ["T_LANE"] != "gate":
    KINDS += (lock_holder,)


def main():
    multiprocessing.set_start_method("fork")
    counts, stop = multiprocessing.RawArray("q", len(KINDS)), multiprocessing.RawValue("b")
    signal.signal(signal.SIGTERM, lambda *_: setattr(stop, "value", 1))

    def steps(index):
        while not stop.value:
            yield counts[index]
            counts[index] += 1

    workers = []
    for index, kind in enumerate(KINDS):
        (MOUNT / kind.__name__).mkdir()
        workers.append(multiprocessing.Process(target=kind, args=(MOUNT / kind.__name__, steps(index))))
        workers[-1].start()
    ready, before = pathlib.Path("ready"), list(counts)
    while not stop.value:
        if ready.exists():
            before = list(counts)
        elif all(now > then + 20 or worker.exitcode for now, then, worker in zip(counts, before, workers)):
            ready.touch()
        time.sleep(0.05)
    for kind, worker in zip(KINDS, workers):
        worker.join()
        check(worker.exitcode, 0, f"{kind.__name__}: every call had the right result")
    done()


main()
