# SPDX-License-Identifier: MIT
"""silent_locks.py PID SESSION ADDRESS: see silent_locks.sh. The first two belong to the mount a."""
import fcntl
import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from locking import (
    KINDS,
    SHARED,
    TIMEOUT_S,
    check,
    create,
    done,
    is_blocked_on,
    is_locked,
    lock,
    outcome,
    reap,
    spawn,
    state_of,
    wait_for,
)

PID, SESSION, ADDRESS = int(sys.argv[1]), *sys.argv[2:]
IDLE_S = 5  # after which a lock lease is returned


def read_lock(kind, path):
    return lock(kind, os.open(path, os.O_RDONLY), SHARED)


for name in *KINDS, "tested", "wanted", "awaited":
    Path("b", name).write_text("data")
shared = {kind: read_lock(kind, f"a/{kind}") for kind in KINDS}
tested, wanted = read_lock("posix", "a/tested"), read_lock("flock", "a/wanted")
probe = os.open("b/tested", os.O_RDONLY)
check(is_locked(probe), True, "a test finds a live client's lock")
time.sleep(IDLE_S + 3 * int(os.environ.get("T_SLOW", "1")))

os.listdir("a")
os.kill(PID, signal.SIGSTOP)
try:
    wait_for(lambda: all(state_of(tid) == "T" for tid in os.listdir(f"/proc/{PID}/task")))
    os.mkdir("b/new")  # returns when a is silent
    check(is_locked(probe), True, "a silent client keeps its lock at first")
    wait_for(lambda: not is_locked(probe))
    for kind in KINDS:
        os.close(read_lock(kind, f"b/{kind}"))
    check(outcome(fcntl.flock, create("b/wanted"), fcntl.LOCK_EX | fcntl.LOCK_NB), "ok",
          "a conflicting request succeeds at the first attempt")
finally:
    os.kill(PID, signal.SIGCONT)
os.mkdir("a/resumed")
for kind, fd in shared.items():
    check(outcome(os.read, fd, 1), "ok", f"a compatible {kind} lock has taken nothing")
check([outcome(os.read, fd, 1) for fd in (tested, wanted)], ["EIO"] * 2, "the others are fenced")

blocker, awaited = lock("posix", create("b/awaited")), create("a/awaited")
with ThreadPoolExecutor() as threads:
    waiting = threads.submit(lock, "posix", awaited)
    wait_for(lambda: any(is_blocked_on(tid, awaited) for tid in os.listdir("/proc/self/task")))
    subprocess.check_output(["claudefs", "client", "evict", SESSION, ADDRESS])
    os.mkdir("a/evicted")
    os.close(blocker)
    waiting.result()


def lock_both():
    lock("posix", second)
    Path("has-second").touch()
    lock("posix", awaited)


second = create("a/second")
child = spawn(lock_both)
wait_for(lambda: os.path.exists("has-second"))
signal.alarm(TIMEOUT_S)
result = outcome(lock, "posix", second)
os.close(awaited)
check(sorted([result, reap(child)]), ["EDEADLOCK", "ok"],
      "a lock that was awaited across an eviction counts in deadlock detection")
done()
