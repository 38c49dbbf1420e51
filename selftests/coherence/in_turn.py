"""in_turn.py: truncates a file on mount a, then writes zeros across its end on mount c."""

import ctypes
import os

libc = ctypes.CDLL(None, use_errno=True)  # os.pwrite() would hide EINTR
remote = os.open("a/in-turn", os.O_CREAT | os.O_RDWR)
fd = os.open("c/in-turn", os.O_RDWR)
data = b"x" * 50 + bytes(2950)
os.write(fd, data)
for size in range(100, 112):
    os.ftruncate(remote, size)
    assert os.fstat(fd).st_size == size
    written = libc.pwrite(fd, data, ctypes.c_size_t(len(data)), ctypes.c_long(0))
    assert written == len(data), os.strerror(ctypes.get_errno())
    if size % 4 == 3:
        assert os.pread(remote, 4096, 0) == data
