"""restart.py: the checks of restart.sh, in its directory. Speaks TAP."""

import fcntl
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from access import Lock
from access_nfs import NfsAccess

from passthrough import check, done, eventually

PORT = 20490
LEASE_S = 2
GANESHA, SERVER = sys.argv[1:]


def stop(number):
    os.kill(int(Path("gateway/pid").read_text()), number)
    subprocess.run([GANESHA, "stop", "gateway"], check=True)


def start():
    subprocess.run([GANESHA, "start", "gateway", SERVER, str(PORT)], check=True, capture_output=True)
    nfs.recover()


def is_free(name):
    with Path("a", name).open("r+") as native:
        try:
            fcntl.lockf(native, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
    return True


def keepers():
    sessions = json.loads(subprocess.check_output(["claudefs", "client", "ls", "--json", SERVER]))
    return [session["id"] for session in sessions if session["state"] == "keeper"]


def locked(name):
    Path("a", name).touch()
    file = nfs.open(name, os.O_RDWR)
    nfs.lock(file, Lock.EXCLUSIVE)
    return file


def inheritance(number):
    file = locked(number.name)
    stop(number)
    check(eventually(lambda: not is_free(number.name) and len(keepers()) == 1), True, f"{number.name} leaves a keeper")
    time.sleep(1.5 * LEASE_S)
    check(is_free(number.name), False, "it holds the lock")
    health = subprocess.run(["claudefs", "health", SERVER], capture_output=True, check=False)
    check(health.returncode, 0, "the cluster is healthy")
    start()
    check((file.lost, is_free(number.name)), (False, False), "the successor has inherited the lock")
    check(eventually(lambda: not keepers()), True, "the keeper ends")
    nfs.close(file)
    check(is_free(number.name), True, "an unlock releases it")


def eviction():
    file = locked("evicted")
    stop(signal.SIGTERM)
    subprocess.run(["claudefs", "client", "evict", str(keepers()[0]), SERVER], check=True)
    check(is_free("evicted"), True, "client evict releases a keeper's locks")
    start()
    check(file.lost, True, "the reclaim then fails")
    nfs.close(file)


def leftover():
    nfs.files.remove(locked("forgotten"))
    stop(signal.SIGTERM)
    start()
    check(is_free("forgotten"), False, "a lock that nobody reclaims stays")
    nfs.close(locked("new"))
    check(eventually(lambda: is_free("forgotten")), True, "until the successor grants a new one")


def snapshot():
    Path("a/kept").write_text("text")
    Path("a/.snap/s").mkdir()
    file = nfs.open(".snap/s/kept", os.O_RDONLY)
    nfs.lock(file, Lock.SHARED)
    check(nfs.read(file, 0, 9), b"text", "a file in a snapshot is read under a lock")
    stop(signal.SIGTERM)
    start()
    check(file.lost, False, "that lock is reclaimed too")
    nfs.close(file)


nfs = NfsAccess(PORT, "client")
inheritance(signal.SIGTERM)
inheritance(signal.SIGKILL)
eviction()
leftover()
snapshot()
done()
