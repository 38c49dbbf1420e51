"""A user's calls on a mount. access_library.py and access_nfs.py have the same methods."""

import contextlib
import enum
import errno
import fcntl
import mmap
import os
import stat
import struct
from typing import Any, Protocol


class Lock(enum.StrEnum):
    SHARED = enum.auto()
    EXCLUSIVE = enum.auto()
    NONE = enum.auto()


LOCK_OPERATIONS = {Lock.SHARED: fcntl.LOCK_SH, Lock.EXCLUSIVE: fcntl.LOCK_EX, Lock.NONE: fcntl.LOCK_UN}


class Access(Protocol):
    """Paths are relative to the volume. Each failure is an OSError."""

    def open(self, path: str, flags: int) -> Any: ...
    def close(self, file: Any) -> None: ...
    def read(self, file: Any, offset: int, size: int) -> bytes: ...
    def write(self, file: Any, offset: int, data: bytes) -> None: ...
    def fsync(self, file: Any) -> None: ...
    def lock(self, file: Any, lock: Lock) -> None: ...
    def mode(self, path: str) -> int: ...
    def chmod(self, path: str, mode: int) -> None: ...
    def rename(self, old: str, new: str) -> None: ...
    def unlink(self, path: str) -> None: ...
    def end(self) -> None: ...


def acl_for_reader(uid: int) -> bytes:
    """The value of system.posix_acl_access for a file of mode 0666 with one more reader."""
    owner, user, group, mask, other, nobody = 0x01, 0x02, 0x04, 0x10, 0x20, 0xFFFFFFFF
    entries = [(owner, 6, nobody), (user, 4, uid), (group, 6, nobody), (mask, 6, nobody), (other, 6, nobody)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in entries)


class MountAccess:
    def __init__(self, root: str) -> None:
        self.root = root

    def open(self, path: str, flags: int) -> int:
        return os.open(f"{self.root}/{path}", flags, 0o666)

    def close(self, file: int) -> None:
        os.close(file)

    def read(self, file: int, offset: int, size: int) -> bytes:
        data = b""
        while len(data) < size and (piece := os.pread(file, size - len(data), offset + len(data))):
            data += piece
        return data

    def read_mapped(self, file: int, offset: int, size: int) -> bytes:
        """The kernel does the copying, so that a page that cannot be read is an error, not SIGBUS."""
        with (
            mmap.mmap(file, 0, prot=mmap.PROT_READ) as mapping,
            memoryview(mapping) as view,
            open(os.memfd_create("copy"), "r+b", buffering=0) as copy,
        ):
            with contextlib.suppress(OSError):
                copy.write(view[offset : offset + size])
            if copy.tell() < size:
                raise OSError(errno.EIO, "a mapped page cannot be read")
            return os.pread(copy.fileno(), size, 0)

    def write(self, file: int, offset: int, data: bytes) -> None:
        done = 0
        while done < len(data):
            done += os.pwrite(file, data[done:], offset + done)

    def fsync(self, file: int) -> None:
        os.fsync(file)

    def lock(self, file: int, lock: Lock) -> None:
        fcntl.lockf(file, LOCK_OPERATIONS[lock])

    def flock(self, file: int, lock: Lock) -> None:
        fcntl.flock(file, LOCK_OPERATIONS[lock])

    def truncate(self, file: int, size: int) -> None:
        os.ftruncate(file, size)

    def mode(self, path: str) -> int:
        return stat.S_IMODE(os.stat(f"{self.root}/{path}").st_mode)

    def chmod(self, path: str, mode: int) -> None:
        os.chmod(f"{self.root}/{path}", mode)

    def share(self, path: str, uid: int) -> None:
        os.setxattr(f"{self.root}/{path}", "system.posix_acl_access", acl_for_reader(uid))

    def names(self, path: str) -> list[str]:
        return os.listdir(f"{self.root}/{path}")

    def rename(self, old: str, new: str) -> None:
        os.rename(f"{self.root}/{old}", f"{self.root}/{new}")

    def unlink(self, path: str) -> None:
        os.unlink(f"{self.root}/{path}")

    def end(self) -> None:
        pass
