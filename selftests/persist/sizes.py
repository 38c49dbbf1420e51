"""sizes.py: the first size after an upgrade of mount a is applied if it is smaller."""

import ctypes
import os
import struct
import subprocess

AT_EMPTY_PATH, AT_STATX_DONT_SYNC, STATX_SIZE, SIZE_OFFSET = 0x1000, 0x4000, 0x200, 40
DATA = b"x" * 50 + bytes(2950)
libc = ctypes.CDLL(None, use_errno=True)


def kernel_size(fd):
    attr = ctypes.create_string_buffer(256)
    assert not libc.statx(fd, b"", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_SIZE, attr)
    return struct.unpack_from("Q", attr, SIZE_OFFSET)[0]


def splice_data(fd):
    """The client cannot read the source of this write, and os.splice() would hide EINTR."""
    source, sink = os.pipe()
    os.write(sink, DATA)
    offset = ctypes.byref(ctypes.c_long(0))
    written = libc.splice(source, None, fd, offset, ctypes.c_size_t(len(DATA)), 0)
    assert written == len(DATA), os.strerror(ctypes.get_errno())


files = {size: os.open(f"a/size{size}", os.O_CREAT | os.O_RDWR) for size in (100, len(DATA))}
for fd in files.values():
    os.write(fd, DATA)
subprocess.run([f"{os.environ['T_BIN']}/claudefs", "upgrade", "a"], check=True)
for size, fd in files.items():
    remote = os.open(f"b/size{size}", os.O_RDWR)
    os.ftruncate(remote, size)
    assert os.pread(fd, 1, 1 << 20) == b""  # sends GETATTR, but no READ
    assert kernel_size(fd) == size, f"the kernel has {kernel_size(fd)} instead of {size}"
    splice_data(fd)
    assert os.pread(remote, 4096, 0) == DATA
