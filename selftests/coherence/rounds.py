"""Runs a race for a number of rounds, as lib/programs/rounds.h does."""

import itertools
import mmap
import os
import signal


def race(rounds, *workers):
    """Runs each generator in a process of its own. A round ends when each has yielded in it."""
    reached = memoryview(mmap.mmap(-1, 8 * len(workers))).cast("q")
    pids = set()
    for index, worker in enumerate(workers):
        pid = os.fork()
        if not pid:
            for _ in itertools.takewhile(lambda _: min(reached) < rounds, worker):
                reached[index] = min(reached) + 1
            reached[index] = rounds
            os._exit(0)
        pids.add(pid)
    while pids:
        pid, status = os.wait()
        pids.remove(pid)
        if status:
            for pid in pids:
                os.kill(pid, signal.SIGKILL)
            raise SystemExit(f"a process ended with wait status {status}")
