"""Ways to use the file `large` of a snapshot's mount. Usage: mount_access.py CHECK DIR ORIGINAL"""

import fcntl
import mmap
import os
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

BLOCK = 4096


def mapped(path: Path, wanted: bytes) -> None:
    fd = os.open(path, os.O_RDONLY)
    for flags in mmap.MAP_SHARED, mmap.MAP_PRIVATE:
        with mmap.mmap(fd, 0, flags, mmap.PROT_READ) as view:
            assert view[:] == wanted


def direct(path: Path, wanted: bytes) -> None:
    """Reads each whole block once, from several threads."""
    fd = os.open(path, os.O_RDONLY | os.O_DIRECT)

    def is_right(offset: int) -> bool:
        with mmap.mmap(-1, BLOCK) as block:
            size = os.preadv(fd, [block], offset)
            return block[:size] == wanted[offset : offset + BLOCK]

    with ThreadPoolExecutor(8) as pool:
        assert all(pool.map(is_right, range(0, len(wanted), BLOCK)))


def locks(path: Path, wanted: bytes) -> None:
    first, second = os.open(path, os.O_RDONLY), os.open(path, os.O_RDONLY)
    fcntl.lockf(first, fcntl.LOCK_SH)
    fcntl.flock(first, fcntl.LOCK_EX)
    try:
        fcntl.flock(second, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        os.close(first)
        fcntl.flock(second, fcntl.LOCK_EX | fcntl.LOCK_NB)
    else:
        sys.exit("flock does not exclude")
    assert os.fstat(second).st_size == len(wanted)


def seek_and_sync(path: Path, wanted: bytes) -> None:
    fd = os.open(path, os.O_RDONLY)
    assert os.lseek(fd, 0, os.SEEK_HOLE) == len(wanted)
    os.fsync(fd)
    os.fsync(os.open(path.parent, os.O_RDONLY))


def buffered(path: Path, wanted: bytes) -> None:
    for _ in range(10):
        with open(path, "rb") as file:
            assert file.read() == wanted


def unbuffered(path: Path, wanted: bytes) -> None:
    with open(path, "rb", buffering=0) as file:
        assert file.read() == wanted


CHECKS: list[Callable[[Path, bytes], None]] = [
    mapped,
    direct,
    locks,
    seek_and_sync,
    buffered,
    unbuffered,
]

if __name__ == "__main__":
    check = next(check for check in CHECKS if check.__name__ == sys.argv[1])
    check(Path(sys.argv[2]) / "large", Path(sys.argv[3]).read_bytes())
