"""rewrite.py A B SECONDS: truncates a file as A and rewrites it as B, beside stat(2) and reads."""

import contextlib
import os
import random
import sys
import time

path_a, path_b, seconds = sys.argv[1:]
end = time.monotonic() + float(seconds)
a = os.open(path_a, os.O_CREAT | os.O_RDWR)
b = os.open(path_b, os.O_RDWR)


def repeat(call):
    pid = os.fork()
    if pid:
        return pid
    while time.monotonic() < end:
        call()
        if random.getrandbits(1):
            time.sleep(0.00005)
    os._exit(0)


def ask_like_ls():
    with contextlib.suppress(OSError):
        os.getxattr(b, "security.capability")


calls = [lambda: os.fstat(b), lambda: os.stat(path_b)] * 2 + [lambda: os.pread(b, 10, 0)]
calls.append(ask_like_ls)
children = [repeat(call) for call in calls]
writes = (
    lambda data: os.pwrite(b, data, 7),
    lambda data: os.write(b, data),
    lambda data: os.writev(b, [data[:50], b"", data[50:151], data[151:]]),
    lambda data: os.pwritev(b, [data[:151], data[151:]], 7),
)
size = 300
rounds = 0
while time.monotonic() < end or rounds < 20:
    rounds += 1
    data = os.urandom(size) if rounds % 7 else bytes(size)
    os.lseek(b, 7, os.SEEK_SET)
    os.ftruncate(a, 100)
    if rounds % 3:
        time.sleep(random.random() * 0.0004)
    assert writes[rounds % 4](data) == size
    assert os.pread(a, size, 7) == data, f"round {rounds} is stored differently"
assert not any(os.waitpid(pid, 0)[1] for pid in children)
