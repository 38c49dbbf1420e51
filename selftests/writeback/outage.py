# SPDX-License-Identifier: MIT
"""outage.py MOUNT OTHER: see outage.sh, which cuts MOUNT off between the files `cut` and `heal`."""
import errno
import fcntl
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from locking import KINDS, UNLOCK, check, create, done, error_of, is_locked, lock, outcome, wait_for

HERE, THERE = map(Path, sys.argv[1:])
threads = ThreadPoolExecutor()


def ask_for(event):
    Path(event).touch()
    wait_for(lambda: not os.path.exists(event))


def written(name):
    fd = create(HERE / name)
    os.write(fd, b"dirty")
    return fd


def claudefs(*args):
    return subprocess.run(["claudefs", *args], check=True, text=True, capture_output=True).stdout


for name in "job", "db", "quiet", "own":
    (THERE / name).mkdir()
for name in "db/db", "db/journal", "job/script", "job/unused", "job/cached":
    (THERE / name).write_bytes(b"old")
database = lock("posix", create(HERE / "db/db"))
locked = {kind: lock(kind, written(f"job/{kind}")) for kind in KINDS}
temporary, script = written("job/temporary"), create(HERE / "job/script")
os.unlink(HERE / "job/temporary")
os.close(written("job/closed"))
(HERE / "job/unused").read_bytes()
(HERE / "job/cached").read_bytes()
(HERE / "own/before").mkdir()
os.listdir(THERE / "job")  # ends a delegation
os.listdir(HERE / "job")
os.stat(HERE / "db/journal")

ask_for("cut")
removal = threads.submit(outcome, os.unlink, HERE / "db/journal")
making = threads.submit(outcome, os.mkdir, HERE / "own/during")
(THERE / "job/new").touch()
check(claudefs("client", "ls", os.environ["CLUSTER_ADDR"]).count("silent"), 1, "client ls shows the silent client")
(THERE / "job/cached").write_bytes(b"new")
os.unlink(THERE / "job/script")
os.unlink(THERE / "job/unused")
locking = threads.submit(outcome, lock, "posix", create(THERE / "db/db"))
reading = threads.submit((THERE / "job/closed").read_bytes)
for name in "job", "quiet":
    os.mkdir(THERE / name / ".snap/s")
ask_for("heal")

check(["incomplete" in claudefs("snapshot", "ls", THERE / name) for name in ("job", "quiet")], [True, False],
      "only a snapshot that may lack its data is marked")
check(reading.result(), b"dirty", "a reader waits for the closed file's data")
check(making.result(), "ok", "a call in progress succeeds")
check(((HERE / "job/cached").read_bytes(), (HERE / "job/new").exists()), (b"new", True), "it sees what has changed")
check((os.pread(temporary, 9, 0), os.pread(script, 9, 0)), (b"dirty", b"old"), "removed open files stay")
for kind, fd in locked.items():
    other = create(THERE / "job" / kind)
    held = error_of(fcntl.flock, other, fcntl.LOCK_EX | fcntl.LOCK_NB) == errno.EAGAIN or is_locked(other)
    check((held, outcome(os.write, fd, b"+"), outcome(os.fsync, fd), os.read(other, 9)),
          (True, "ok", "ok", b"dirty+"), f"an unwanted {kind} lock stays, with its data")
check((removal.result(), (THERE / "db/journal").exists(), locking.done()), ("ok", False, False),
      "a wanted lock on a clean file stays too, and so does what was sent under it")
lock("posix", database, UNLOCK)
check(locking.result(), "ok", "the other mount gets the lock afterwards")
done()
