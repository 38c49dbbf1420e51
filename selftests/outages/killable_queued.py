"""Kills requests that wait for a worker, then the requests that the workers serve.

Usage: killable_queued.py MOUNT SERVER_PID. The mount has workers_max=8. The request numbers of the
two groups lie 1024 apart, so their interrupts share slots of the client's table.
"""
import contextlib
import os
import signal
import sys
import time

SLOTS, SERVED, QUEUED = 1024, 6, 32
mount, server = sys.argv[1], int(sys.argv[2])


def wait_for(what, condition):
    end = time.monotonic() + 30 * int(os.environ.get("T_SLOW", "1"))
    while not condition():
        if time.monotonic() > end:
            sys.exit(f"timed out: {what}")
        time.sleep(0.01)


def blocked(pid):
    with open(f"/proc/{pid}/stat") as stat:
        return stat.read().rpartition(")")[2].split()[0] in "SD"


def start_lookup(name):
    pid = os.fork()
    if not pid:
        os.access(f"{mount}/{name}", os.F_OK)
        os._exit(0)
    wait_for("a lookup blocks", lambda: blocked(pid))
    return pid


os.stat(mount)
os.kill(server, signal.SIGSTOP)
try:
    served = [start_lookup(f"served{i}") for i in range(SERVED)]
    for _ in range(SLOTS - SERVED - QUEUED // 2):  # the client answers these itself
        with contextlib.suppress(OSError):
            os.getxattr(mount, "user.absent")
    queued = [start_lookup(f"queued{i}") for i in range(QUEUED)]
    for pid in queued + served:
        os.kill(pid, signal.SIGKILL)
        time.sleep(0.002)  # only orders the interrupts
    for pid in queued + served:
        wait_for("a killed process exits", lambda: os.waitpid(pid, os.WNOHANG)[0])
finally:
    os.kill(server, signal.SIGCONT)
