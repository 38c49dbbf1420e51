# SPDX-License-Identifier: MIT
"""cut_off.py MOUNT OTHER [SESSION SERVER]: see cut_off.sh, which cuts MOUNT off from `cut` to `heal`."""
import concurrent.futures
import contextlib
import ctypes
import mmap
import os
import pathlib
import sqlite3
import subprocess
import sys

from locking import EXCLUSIVE, SHARED, UNLOCK, check, create, done, lock, outcome, reap, spawn, wait_for

HERE, THERE, *EVICTED = sys.argv[1:]
FILES = 200
PAGE = os.sysconf("SC_PAGESIZE")
FAR = 8 << 20


def ask_for(event):
    pathlib.Path(event).touch()
    wait_for(lambda: not os.path.exists(event))


def prepare(name):
    fd = create(f"{HERE}/{name}")
    os.write(fd, b"old".ljust(2 * PAGE))
    os.fsync(fd)
    return fd


def connect(mount):
    return sqlite3.connect(f"{mount}/db", isolation_level=None, timeout=60)


def insert(db, rows):
    db.execute("insert into t values " + ",".join(["(randomblob(500))"] * rows))


def fails(function, *args):
    try:
        function(*args)
    except sqlite3.OperationalError:
        return True
    return False


def is_cached(mapping):
    resident = ctypes.create_string_buffer(1)
    address = ctypes.byref(ctypes.c_char.from_buffer(mapping))
    assert ctypes.CDLL(None).mincore(address, ctypes.c_size_t(PAGE), resident) == 0
    return bool(resident.raw[0] & 1)


# It starts now, so that it inherits no descriptor of the mount.
evict = subprocess.Popen(["sh", "-c", 'read -r who && claudefs client evict $who'], stdin=subprocess.PIPE, text=True)
cached, dirty, flocked = prepare("cached"), prepare("dirty"), prepare("flocked")
mapping = mmap.mmap(cached, PAGE, access=mmap.ACCESS_COPY)
check((mapping[:3], is_cached(mapping)), (b"old", True), "the kernel caches an open file")
os.pwrite(lock("flock", dirty), b"new", 0)
unlocked = prepare("unlocked")
os.pwrite(lock("flock", unlocked), b"new", 0)
lock("flock", unlocked, UNLOCK)
lock("flock", flocked, SHARED)
reader = connect(HERE)
reader.execute("create table t(x)")
insert(reader, 10)
reader.execute("begin")
reader.execute("select * from t").fetchall()
os.mkdir(f"{HERE}/tree")
for number in range(FILES):
    pathlib.Path(f"{HERE}/tree/{number}").write_text("unsynced")
shrunk = prepare("shrunk")
os.pwrite(shrunk, b"new", 0)
os.fstat(shrunk)
os.write(create(f"{THERE}/behind", os.O_SYNC), b"old".ljust(FAR) * 2)
behind = create(f"{HERE}/behind")
os.posix_fadvise(behind, 0, 0, os.POSIX_FADV_RANDOM)
os.pread(behind, 3, FAR)
far_page = mmap.mmap(behind, PAGE, access=mmap.ACCESS_COPY, offset=FAR)

ask_for("cut")
waiting = concurrent.futures.ThreadPoolExecutor().submit(os.pread, behind, 3, 0)
shrinking = spawn(os.ftruncate, shrunk, 3)
if EVICTED:
    evict.communicate(" ".join(EVICTED) + "\n")
os.write(create(f"{THERE}/cached", os.O_SYNC), b"new")  # waits until the lease is revoked
with contextlib.suppress(TimeoutError):
    wait_for(lambda: not is_cached(mapping) and not is_cached(far_page))
check(is_cached(mapping), False, "its pages go while the client is still cut off")
check((waiting.done(), is_cached(far_page)), (False, False), "also those behind a waiting read")
snapshotting = spawn(lambda: (os.setsid(), os.mkdir(f"{HERE}/tree/.snap/s")))  # a job that lost no lock
reading = concurrent.futures.ThreadPoolExecutor().submit(os.pread, cached, 3, 0)
guarded = lock("flock", create(f"{THERE}/dirty"))
os.close(lock("flock", create(f"{THERE}/flocked")))
relocked = lock("flock", create(f"{THERE}/unlocked"))
writer = connect(THERE)
insert(writer, 400)
ask_for("heal")

check(reading.result(), b"new", "a read waits, and returns the other mount's data")
check((reap(snapshotting), {path.read_text() for path in pathlib.Path(f"{THERE}/tree/.snap/s").iterdir()}),
      ("ok", {"unsynced"}), "a snapshot has what its own mount had written")
check(reap(shrinking), "ok", "a truncation succeeds")
check((outcome(os.fsync, shrunk), os.pread(create(f"{THERE}/shrunk"), PAGE, 0)), ("ok", b"new"),
      "the client's own truncation is no conflict with its dirty data")
check((outcome(os.fsync, lock("flock", dirty, UNLOCK)), os.pread(guarded, 3, 0)), ("EIO", b"old"),
      "data under a revoked lock is not written under the next holder's")
check((outcome(os.fsync, unlocked), os.pread(relocked, 3, 0)), ("EIO", b"old"),
      "nor is data under a lock that was released before the outage")
check(outcome(lock, "flock", flocked, EXCLUSIVE), "EIO", "a revoked lock cannot be upgraded")
check(fails(insert, reader, 1) or fails(reader.execute, "commit"), True, "SQLite's old reader cannot write")
reader.close()
check((os.path.exists(f"{THERE}/db-journal"), writer.execute("select count(*) from t").fetchone()),
      (False, (410,)), "and leaves no journal that would undo the other mount's transaction")
evict.kill()
evict.wait()
done()
