"""uring_shortage.py FILE LOG: waits for a lock take all threads of this CPU's queue.

The client can add none while LOG exists; see lib/programs/fail_calls.c.
"""

import fcntl
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

WAITERS = 12

log = Path(sys.argv[2])
holder, *waiters = (os.open(sys.argv[1], os.O_RDWR | os.O_CREAT) for _ in range(1 + WAITERS))
fcntl.flock(holder, fcntl.LOCK_EX)
log.touch()
with ThreadPoolExecutor(WAITERS) as pool:
    waits = [pool.submit(fcntl.flock, fd, fcntl.LOCK_SH) for fd in waiters]
    while len(log.read_text().split()) < WAITERS:
        time.sleep(0.05)
    log.unlink()
    fcntl.flock(holder, fcntl.LOCK_UN)
    for wait in waits:
        wait.result()
