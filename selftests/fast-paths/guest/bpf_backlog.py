"""bpf_backlog.py flood|hold FILE...: opens cached files many times. Speaks TAP."""

import itertools
import os
import resource
import sys
from pathlib import Path

OPENS = 2000
WAITING_MAX = 1000  # the program's 512, and what the kernel had when a pause ended

names = itertools.islice(itertools.cycle(sys.argv[2:]), OPENS)


def flood() -> None:
    """A real-time caller lets nothing on its CPU end a RELEASE, unless it has to wait."""
    device = os.stat(sys.argv[2]).st_dev
    connection = os.major(device) << 20 | os.minor(device)
    waiting = Path(f"/sys/fs/fuse/connections/{connection}/waiting")
    os.sched_setaffinity(0, {0})
    os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
    most = 0
    for i, name in enumerate(names):
        os.close(os.open(name, os.O_RDONLY))
        if i % 50 == 0:
            most = max(most, int(waiting.read_bytes()))
    print("ok" if most <= WAITING_MAX else "not ok", "1 - closes do not pile up")
    print(f"# at most {most} requests were unfinished")


def hold() -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (2 * OPENS, 2 * OPENS))
    for name in names:
        os.open(name, os.O_RDONLY)
    print(f"ok 1 - a process holds {OPENS} descriptors")


print("1..1")
{"flood": flood, "hold": hold}[sys.argv[1]]()
