"""readers.py: after an upgrade of mount a, reads a page that a recall has yet to reach."""

import ctypes
import mmap
import os
import subprocess

CACHED, UNCACHED, LAST = 256 << 20, 320 << 20, 384 << 20
libc = ctypes.CDLL(None)


def await_recall(view):
    address = ctypes.byref(ctypes.c_char.from_buffer(view))
    resident = ctypes.c_ubyte(1)
    while resident.value & 1:
        assert not libc.mincore(address, ctypes.c_size_t(1), ctypes.byref(resident))


for number in range(3):
    remote = os.open(f"b/{number}", os.O_CREAT | os.O_RDWR)
    os.pwrite(remote, b"old", LAST)
    fd = os.open(f"a/{number}", os.O_RDONLY)
    view = mmap.mmap(fd, mmap.PAGESIZE, access=mmap.ACCESS_COPY)
    for offset in range(0, CACHED, 1 << 20):
        os.pread(fd, 1 << 20, offset)
    assert os.pread(fd, 3, LAST) == b"old"
    subprocess.run([f"{os.environ['T_BIN']}/claudefs", "upgrade", "a"], check=True)
    writer = os.fork()
    if not writer:
        os.pwrite(remote, b"new", LAST)
        os._exit(0)
    await_recall(view)
    assert os.pread(fd, 3, UNCACHED) == bytes(3)
    assert not os.waitpid(writer, 0)[1]
    assert os.pread(fd, 3, LAST) == b"new"
