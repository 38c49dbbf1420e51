# SPDX-License-Identifier: MIT
"""outage_pairs.py DIR SAME_DIR_ELSEWHERE: the job of outage_pairs.sh. SIGUSR1 lets it go on."""
import fcntl
import mmap
import os
import signal
import sqlite3
import sys
from concurrent.futures import ThreadPoolExecutor

NOBODY = 65534
DATA = os.urandom(100_000)

signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
signal.signal(signal.SIGALRM, lambda *_: None)
there = os.open(sys.argv[2], os.O_DIRECTORY)
os.chdir(sys.argv[1])
os.setgid(NOBODY)
os.setuid(NOBODY)

files = {name: os.open(name, os.O_RDWR | os.O_CREAT) for name in ("open", "locked", "removed")}
closed = os.open("closed", os.O_RDWR | os.O_CREAT)
os.unlink("removed")
fcntl.flock(files["locked"], fcntl.LOCK_EX)
database = sqlite3.connect("db", isolation_level=None)
database.executescript("create table t(x); begin exclusive; insert into t values (1);")
os.fsync(os.open(".", os.O_DIRECTORY))  # a failover may cost pending nowsync operations
for fd in *files.values(), closed:
    os.write(fd, DATA)
os.close(closed)
mapping = mmap.mmap(files["removed"], len(DATA), prot=mmap.PROT_READ)
print("ready", flush=True)

signal.sigwait([signal.SIGUSR1])
signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1)
writes = ThreadPoolExecutor().map(lambda fd: (os.write(fd, DATA), os.fsync(fd)), files.values())
os.mkdir("during")
os.lstat("during")
database.execute("commit")
assert list(writes) == [(len(DATA), None)] * len(files)
signal.setitimer(signal.ITIMER_REAL, 0)
os.fsync(os.open("closed", os.O_RDONLY))

assert database.execute("select x from t").fetchall() == [(1,)]
assert mapping[:] == DATA
assert os.pread(files["removed"], 3 * len(DATA), 0) == 2 * DATA
for name, copies in ("open", 2), ("locked", 2), ("closed", 1):
    assert os.read(os.open(name, os.O_RDONLY, dir_fd=there), 3 * len(DATA)) == copies * DATA, name
try:
    fcntl.flock(os.open("locked", os.O_RDONLY, dir_fd=there), fcntl.LOCK_EX | fcntl.LOCK_NB)
except BlockingIOError:
    sys.exit()
sys.exit("the lock is lost")
