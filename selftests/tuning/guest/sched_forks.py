"""Starts threads and processes while the scheduler cannot allocate their state. Speaks TAP."""

import _thread
import os
import signal

THREADS = 1000  # more than the kernel's allocator has in reserve


def start_spinner() -> int:
    started, tell = os.pipe()
    pid = os.fork()
    if not pid:
        os.write(tell, b".")
        while True:
            pass
    os.read(started, 1)
    return pid


print("1..2")
never, _ = os.pipe()
_thread.stack_size(65536)
for _ in range(THREADS):
    _thread.start_new_thread(os.read, (never, 1))
print("ok 1 - threads start while the server's cgroup is full")

os.sched_setaffinity(0, {0})
spinners = [start_spinner() for _ in range(3)]
for _ in range(20):
    os.sched_yield()
for spinner in spinners:
    os.kill(spinner, signal.SIGKILL)
    os.waitpid(spinner, 0)
print("ok 2 - processes that spin share their CPU", flush=True)
os._exit(0)
