# SPDX-License-Identifier: MIT
"""hang_up.py PID: stops a client, shuts its connections down, and prints a line.

Its leaders conclude that its process has ended. Each then evicts it when another client waits.
"""
import contextlib
import ctypes
import os
import signal
import socket
import sys

from locking import state_of, wait_for

SYS_PIDFD_GETFD = 438
PID = int(sys.argv[1])

process = os.pidfd_open(PID)
libc = ctypes.CDLL(None, use_errno=True)
os.kill(PID, signal.SIGSTOP)
wait_for(lambda: all(state_of(tid) == "T" for tid in os.listdir(f"/proc/{PID}/task")))
for entry in os.scandir(f"/proc/{PID}/fd"):
    if not os.readlink(entry).startswith("socket:"):
        continue
    with socket.socket(fileno=libc.syscall(SYS_PIDFD_GETFD, process, int(entry.name), 0)) as link:
        if link.family == socket.AF_INET:
            with contextlib.suppress(OSError):  # it may not be connected
                link.shutdown(socket.SHUT_RDWR)
print("done", flush=True)
