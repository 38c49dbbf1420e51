# SPDX-License-Identifier: MIT
"""sqlite_wal.py: see sqlite_wal.sh, which makes the mounts `a` and `b`."""
import fcntl
import os
import sqlite3
from concurrent.futures import ThreadPoolExecutor

from locking import check, create, done, outcome

GUARD = 128
TURNS = 10


def connect(path):
    return sqlite3.connect(path, isolation_level=None, timeout=60)


def insert(path):
    """Uses a connection of its own, and returns the number of commits."""
    database = connect(path)
    try:
        database.execute("insert into t values (1)")
    except sqlite3.OperationalError:
        return 0
    finally:
        database.close()
    return 1


def rows(path):
    database = connect(path)
    count = database.execute("select count(*) from t").fetchone()[0]
    database.close()
    return count


def lock_guard(fd, mode):
    return outcome(fcntl.lockf, fd, mode | fcntl.LOCK_NB, 1, GUARD)


def forget_names():
    """The mount `a` remembers fewer names than this."""
    for i in range(1200):
        os.stat(f"a/many/{i}")


first = connect("a/db")
first.executescript("pragma journal_mode = wal; create table t(x); insert into t values (1)")
check(insert("b/db"), 0, "a second mount gets an error")
check(insert("a/db"), 1, "the first mount goes on")
first.close()
check((insert("b/db"), rows("a/db")), (1, 3), "after the close, the second mount can use the database")

with ThreadPoolExecutor() as threads:
    commits = sum(threads.map(lambda path: sum(insert(path) for _ in range(TURNS)), ("a/db", "b/db")))
check((commits, rows("a/db")), (2 * TURNS, 3 + 2 * TURNS), "short uses of two mounts take turns")

os.mkdir("b/many")
for i in range(1200):
    os.mkdir(f"b/many/{i}")
for name, wanted in ("lock.mdb", "ok"), ("other-shm", "EAGAIN"):
    theirs, ours = create(f"b/{name}"), create(f"a/{name}")
    check([lock_guard(theirs, mode) for mode in (fcntl.LOCK_EX, fcntl.LOCK_SH)], ["ok"] * 2, f"{name}: a first user")
    forget_names()
    check(lock_guard(ours, fcntl.LOCK_SH), wanted, f"{name}: a mount that has forgotten the name gives {wanted}")
os.close(theirs)
check(lock_guard(ours, fcntl.LOCK_SH), "EAGAIN", "a user that has seen a holder cannot take over the holder's index")
done()
