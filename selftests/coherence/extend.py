"""extend.py HOW: extends a file on mount b, whose kernel has bytes beyond the size that it knows."""

import mmap
import os
import sys

how = sys.argv[1]
remote = os.open(f"a/{how}", os.O_CREAT | os.O_WRONLY)
os.write(remote, b"1" * 100)
fd = os.open(f"b/{how}", os.O_RDWR)
direct = os.open(f"b/{how}", os.O_RDWR | os.O_DIRECT)
os.write(remote, b"2" * 100)
assert os.pread(fd, 10, 0) == b"1" * 10
{
    "write_near": lambda: os.pwrite(fd, b"3", 200),
    "write_far": lambda: os.pwrite(fd, b"3", 8192),
    "write_direct": lambda: os.pwrite(direct, mmap.mmap(-1, 4096), 8192),
    "fallocate": lambda: os.posix_fallocate(fd, 8192, 100),
    "truncate": lambda: os.ftruncate(fd, 8192),
    "copy": lambda: os.copy_file_range(fd, fd, 10, 0, 8192),
}[how]()
got = os.pread(fd, 200, 0)
assert got == b"1" * 100 + b"2" * 100, got
