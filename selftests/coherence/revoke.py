"""revoke.py MOUNT HOW: changes a file's permissions on mount a, while MOUNT keeps writing it."""

import mmap
import os
import struct
import sys
import time

USER, ROUNDS = 1234, 15
mount, how = sys.argv[1:]
name = f"{mount}-{how}"
remote = os.open(f"a/{name}", os.O_CREAT | os.O_RDONLY, 0o600)
accessed = int(time.time()) - 3600  # too recent for an open to move it
os.utime(remote, (accessed, 1000))
os.chdir(mount)
fd = os.open(name, os.O_RDWR | (os.O_APPEND if how == "append" else 0))
finished = mmap.mmap(-1, 1)
writer = os.fork()
if not writer:
    while not finished[0]:
        if how == "overwrite":
            os.pwrite(fd, b"x" * 77, 0)
        else:
            os.write(fd, b"x" * 77)
    os._exit(0)


def may_read():
    os.seteuid(USER)
    try:
        os.close(os.open(name, os.O_RDONLY))
    except PermissionError:
        return False
    finally:
        os.seteuid(0)
    return True


def set_acl(mask):
    entries = ((0x01, 6, -1), (0x02, 4, USER), (0x04, 0, -1), (0x10, mask, -1), (0x20, 0, -1))
    value = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    os.setxattr(remote, "system.posix_acl_access", value)


steps = (
    (lambda: os.fchmod(remote, 0o644), True),
    (lambda: os.fchmod(remote, 0o600), False),
    (lambda: os.fchown(remote, USER, -1), True),
    (lambda: os.fchown(remote, 0, -1), False),
    (lambda: set_acl(4), True),
    (lambda: set_acl(0), False),
)
try:
    for step, (change, allowed) in enumerate(steps * ROUNDS):
        change()
        assert may_read() == allowed, f"step {step}: open(2) ignores the change"
finally:
    finished[0] = 1
    status = os.waitpid(writer, 0)[1]
assert not status
assert os.fstat(remote).st_atime == accessed, "the refresh has changed the file"
size = os.fstat(remote).st_size
assert os.pread(remote, size, 0) == b"x" * size
