"""Kills processes that wait for a shard, and prints the calls of those that stay.

Usage: shard_down.py MOUNT. It creates used/MOUNT/ready. The outage has begun when its input ends.
"""
import collections
import fcntl
import mmap
import os
import signal
import sys
import time

CROWD, BYSTANDERS, NOBODY = 200, 32, 65534
SLOW = int(os.environ.get("T_SLOW", "1"))
CALLS = {  # each has its own directory d, with the file d/file open as fd
    "stat": lambda d, fd: os.stat(f"{d}/absent"),
    "fstat": lambda d, fd: os.fstat(fd),
    "list": lambda d, fd: os.listdir(d),
    "open": lambda d, fd: os.open(f"{d}/file", os.O_WRONLY | os.O_TRUNC),
    "create": lambda d, fd: os.open(f"{d}/new", os.O_CREAT),
    "rename": lambda d, fd: os.rename(f"{d}/file", f"{d}/moved"),
    "unlink": lambda d, fd: os.unlink(f"{d}/file"),
    "chmod": lambda d, fd: os.fchmod(fd, 0o600),
    "xattr": lambda d, fd: os.setxattr(fd, "user.a", b"b"),
    "read": lambda d, fd: os.pread(fd, 10, 1 << 20),
    "fault": lambda d, fd: mmap.mmap(fd, 0)[1 << 20],
    "write": lambda d, fd: os.pwrite(fd, b"more", 0),
    "fsync": lambda d, fd: os.fsync(fd),
    "truncate": lambda d, fd: os.ftruncate(fd, 1),
    "allocate": lambda d, fd: os.posix_fallocate(fd, 0, 4 << 20),
    "flock": lambda d, fd: fcntl.flock(fd, fcntl.LOCK_EX),
    "relock": lambda d, fd: fcntl.lockf(fd, fcntl.LOCK_SH),
    "crowd at a junction": lambda d, fd: os.stat("../../unvisited/absent"),
    "crowd at a file": lambda d, fd: os.fsync(fd),
}


def caller(name, directory):
    fd = os.open(f"{directory}/file", os.O_RDWR)
    if name in ("fsync", "crowd at a file"):
        os.write(fd, b"dirty")
    if name == "relock":
        fcntl.lockf(fd, fcntl.LOCK_EX)
    os.write(prepared[1], b".")
    sys.stdin.read()
    os.write(calling[1], b".")
    CALLS[name](directory, fd)


def start(name, directory):
    pid = os.fork()
    if not pid:
        try:
            caller(name, directory)
        finally:
            os._exit(0)
    return pid


def await_all(pipe):
    for _ in callers:
        os.read(pipe[0], 1)


os.chdir(sys.argv[1])
os.setgid(NOBODY)
os.setuid(NOBODY)
os.mkdir(f"used/{sys.argv[1]}")
os.chdir(f"used/{sys.argv[1]}")
prepared, calling = os.pipe(), os.pipe()
callers = {}
for call in CALLS:
    os.mkdir(call)
    with open(f"{call}/file", "wb") as file:
        file.truncate(2 << 20)
    for _ in range(CROWD if call.startswith("crowd") else 1):
        callers[start(call, call)] = call
await_all(prepared)
os.mkdir("ready")
await_all(calling)
for i in range(BYSTANDERS):  # they wait for the whole outage
    if not os.fork():
        os.access(f"absent{i}", os.F_OK)
        os._exit(0)
time.sleep(3)  # until the calls have reached the client or a kernel lock
for pid in callers:
    os.kill(pid, signal.SIGKILL)
end = time.monotonic() + 40 * SLOW
while callers and time.monotonic() < end:
    for pid in list(callers):
        if os.waitpid(pid, os.WNOHANG)[0]:
            del callers[pid]
    time.sleep(0.2)
for call, count in collections.Counter(callers.values()).items():
    print(f"{call}: {count}")
