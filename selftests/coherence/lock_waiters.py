"""lock_waiters.py MOUNT OTHER_MOUNT COUNT [restarts]: see lock_waiters.sh."""
import collections
import os
import signal
import sys
import threading

from locking import (EXCLUSIVE, SHARED, UNLOCK, check, create, done, is_blocked_on, is_locked, lock,
                     reap, spawn, state_of, wait_for)

HERE, THERE, COUNT = sys.argv[1], sys.argv[2], int(sys.argv[3])
DISTINCT = 150  # more than may wait at the server at a time
WAIT_FD = 999


def waiter(kind, name, mode=EXCLUSIVE, start=0, length=0, held=None):
    def run():
        if held:
            lock(kind, create(f"{HERE}/{held}"), SHARED)
        fd = os.dup2(create(f"{HERE}/{name}"), WAIT_FD)
        lock(kind, fd, mode, start, length)

    return spawn(run)


def blocked(pids):
    for pid in pids:
        wait_for(lambda: state_of(pid) == "Z" or is_blocked_on(pid, WAIT_FD))
    return pids


def outcomes(pids):
    return dict(collections.Counter(map(reap, pids)))


def crowd(kind, mount, mode, what, recall=False):
    name = what.replace(" ", "-")
    holder = lock(kind, create(f"{mount}/{name}"))
    pids = blocked([waiter(kind, name, mode) for _ in range(COUNT)])
    os.mkdir(f"{HERE}/{name}.dir")  # the mount still serves mutations
    if recall:
        is_locked(create(f"{THERE}/{name}"))
    for pid in pids[::10]:
        os.kill(pid, signal.SIGKILL)
    check(outcomes(pids[::10]), {-signal.SIGKILL: len(pids[::10])}, f"{what}: waiters can be killed")
    del pids[::10]
    check(sum(state_of(pid) == "Z" for pid in pids), 0, f"{what}: the others go on waiting")
    lock(kind, holder, UNLOCK)
    check(outcomes(pids), {"ok": len(pids)}, f"{what}: all {len(pids)} get the lock")


def distinct_ranges():
    holder = lock("posix", create(f"{THERE}/ranges"))
    pids = blocked([waiter("posix", "ranges", start=i, length=1) for i in range(DISTINCT)])
    lock("posix", holder, UNLOCK, DISTINCT - 1, 1)
    check(reap(pids.pop()), "ok", "a free range is granted behind many blocked ones")

    def cross(first, second, ready, go):
        lock("posix", create(first))
        os.write(ready[1], b".")
        os.read(go[0], 1)
        lock("posix", create(second))

    one, two = os.pipe(), os.pipe()
    pair = [spawn(cross, f"{HERE}/x", f"{HERE}/y", one, two),
            spawn(cross, f"{THERE}/y", f"{THERE}/x", two, one)]
    check(outcomes(pair), {"ok": 1, "EDEADLOCK": 1}, "a deadlock is found among them")
    lock("posix", holder, UNLOCK)
    check(outcomes(pids), {"ok": len(pids)}, "taking turns interrupts no waiter")


def upgrade_behind_identical_request():
    holder = lock("posix", create(f"{THERE}/upgrade"), SHARED)
    pids = blocked([waiter("posix", "upgrade")])
    pids += blocked([waiter("posix", "upgrade", held="upgrade")])
    lock("posix", holder, UNLOCK)
    check(outcomes(pids), {"ok": 2}, "an upgrade overtakes the request that it blocks")


def close_during_wait():
    holder = lock("ofd", create(f"{THERE}/closed"))
    fd = create(f"{HERE}/closed")
    thread = threading.Thread(target=lock, args=("posix", fd))
    thread.start()
    wait_for(lambda: is_blocked_on(thread.native_id, fd))
    os.close(create(f"{HERE}/closed"))
    lock("ofd", holder, UNLOCK)
    thread.join()
    os.close(fd)
    check(is_locked(holder), False, "close releases a lock granted after another close")


def last_close(mount, what):
    seen = 0
    for i in range(100):
        observer = create(f"{mount}/{what}{i}")
        os.close(lock("ofd", create(f"{HERE}/{what}{i}")))
        seen += is_locked(observer)
        os.close(observer)
    check(seen, 0, f"F_OFD_GETLK on {what} mount shows no lock after the last close")


def across_restarts():
    holder = lock("posix", create(f"{THERE}/restarts"))
    pids = blocked([waiter("posix", "restarts", start=i % DISTINCT, length=1) for i in range(COUNT)])
    create("waiting")
    wait_for(lambda: os.path.exists("restarted"))
    check(sum(state_of(pid) == "Z" for pid in pids), 0, "waiters outlive their daemon and the server")
    lock("posix", holder, UNLOCK)
    check(outcomes(pids), {"ok": COUNT}, "and all get their locks")
    check(is_locked(holder), False, "no lock is left behind")


if sys.argv[4:]:
    across_restarts()
else:
    crowd("flock", HERE, EXCLUSIVE, "flock on one mount")
    crowd("posix", THERE, EXCLUSIVE, "POSIX lock held elsewhere")
    crowd("ofd", HERE, SHARED, "OFD readers with a recall", recall=True)
    distinct_ranges()
    upgrade_behind_identical_request()
    close_during_wait()
    last_close(HERE, "this")
    last_close(THERE, "another")
done()
