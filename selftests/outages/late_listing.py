"""late_listing.py DIR NAME: prints the size that the kernel has for a file just after its open.

A listing of DIR begins after the open's permission check, and its reply is applied after the open.
fanotify holds the open, and userfaultfd the listing. Exits with 77 if the kernel lacks either.
"""

import ctypes
import fcntl
import mmap
import os
import select
import struct
import sys
from concurrent.futures import ThreadPoolExecutor

SYS_USERFAULTFD = {"x86_64": 323, "aarch64": 282, "ppc64le": 364}[os.uname().machine]
UFFD_API, UFFDIO_API, UFFDIO_REGISTER, UFFD_MISSING = 0xAA, 0xC018AA3F, 0xC020AA00, 1
FAN_CLASS_CONTENT, FAN_MARK_ADD, FAN_OPEN_PERM = 4, 1, 0x10000
AT_FDCWD, AT_EMPTY_PATH, AT_STATX_DONT_SYNC, STATX_SIZE = -100, 0x1000, 0x4000, 0x200
SIZE_OFFSET, EXIT_SKIP = 40, 77

libc = ctypes.CDLL(None)
directory, name = sys.argv[1:]
path = f"{directory}/{name}"

faults = libc.syscall(SYS_USERFAULTFD, 0)
opens = libc.fanotify_init(FAN_CLASS_CONTENT, os.O_RDONLY)
events = ctypes.c_uint64(FAN_OPEN_PERM)
if faults < 0 or opens < 0 or libc.fanotify_mark(opens, FAN_MARK_ADD, events, AT_FDCWD, path.encode()):
    sys.exit(EXIT_SKIP)
buffer = mmap.mmap(-1, mmap.PAGESIZE, mmap.MAP_PRIVATE)
address = ctypes.addressof(ctypes.c_char.from_buffer(buffer))
fcntl.ioctl(faults, UFFDIO_API, struct.pack("3Q", UFFD_API, 0, 0))
fcntl.ioctl(faults, UFFDIO_REGISTER, struct.pack("4Q", address, len(buffer), UFFD_MISSING, 0))
listed = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)

with ThreadPoolExecutor(2) as threads:
    opening = threads.submit(os.open, path, os.O_RDONLY)
    select.select([opens], [], [])
    listing = threads.submit(libc.getdents64, listed, ctypes.c_void_p(address), len(buffer))
    os.read(faults, 32)
    os.close(opens)
    file = opening.result()
    os.close(faults)
    assert listing.result() > 0

status = ctypes.create_string_buffer(256)
assert libc.statx(file, b"", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_SIZE, status) == 0
print(struct.unpack_from("Q", status, SIZE_OFFSET)[0])
