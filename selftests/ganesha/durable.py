"""durable.py: the checks of durable.sh, in its directory. Speaks TAP."""

import os
import signal
import threading
from collections.abc import Callable
from pathlib import Path

import nfs41
from nfs41 import ANONYMOUS, MODE, SIZE, TIME_MODIFY, TIME_MODIFY_SET, Client, bitmap, hyper, opaque, words
from passthrough import check, done

OPEN, ALLOCATE, DEALLOCATE, SETXATTR = 18, 59, 62, 73
nfs = Client(20490)


def open_with_size(name: str, size: int) -> None:
    unchecked = words(1, 0) + bitmap(SIZE) + opaque(hyper(size))
    nfs.on(nfs.root(), words(OPEN, 0, 3, 0) + nfs.id + opaque(b"owner") + unchecked + words(0) + opaque(name.encode()))


def dirty(name: str) -> bytes:
    """A new file whose size and mtime are known only to the gateway."""
    nfs.create(name)
    handle = nfs.lookup(name)
    nfs.write(handle, b"unstable")
    return handle


def stored(name: str) -> bytes:
    handle = dirty(name)
    nfs.commit(handle)
    return handle


def extend_under_open(name: str) -> None:
    handle = stored(name)
    nfs.set(handle, SIZE, hyper(5000), nfs.open(handle, 3))


def truncate_by_open(name: str) -> None:
    dirty(name)
    open_with_size(name, 0)


def shown(name: str) -> tuple[int, int, int]:
    handle = nfs.lookup(name)
    seconds, nanoseconds = divmod(nfs.get(handle, TIME_MODIFY), 1 << 32)
    return nfs.get(handle, SIZE), seconds * 10**9 + nanoseconds, nfs.get(handle, MODE)


def first_mtimes_of_exclusive_creates(count: int) -> set[float]:
    """What a mount sees is what a retransmission would find after the gateway's death."""
    seen: set[float] = set()

    def watch(path: Path) -> None:
        while not path.exists():
            pass
        seen.add(path.stat().st_mtime)

    for name in (f"exclusive{i}" for i in range(count)):
        watcher = threading.Thread(target=watch, args=[Path("a", name)], daemon=True)
        watcher.start()
        how = words(1, 3) + bytes(8) + words(0, 0, 0)
        nfs.on(nfs.root(), words(OPEN, 0, 3, 0) + nfs.id + opaque(b"owner") + how + opaque(name.encode()))
        watcher.join()
    return seen


check(first_mtimes_of_exclusive_creates(50), {0}, "an exclusive OPEN's file never lacks its verifier")

CHANGES: dict[str, Callable[[str], object]] = {
    "SETATTR of a larger size": lambda name: nfs.set(stored(name), SIZE, hyper(5000)),
    "the same under an open": extend_under_open,
    "SETATTR of a smaller size": lambda name: nfs.set(stored(name), SIZE, hyper(3)),
    "SETATTR of a size within unstable data": lambda name: nfs.set(dirty(name), SIZE, hyper(3)),
    "SETATTR of the mode": lambda name: nfs.set(stored(name), MODE, words(0o604)),
    "OPEN that creates with a size": lambda name: open_with_size(name, 5000),
    "OPEN that truncates unstable data": truncate_by_open,
    "a stable WRITE": lambda name: nfs.write(stored(name), b"stable", nfs41.FILE_SYNC, 100),
    "ALLOCATE": lambda name: nfs.on(stored(name), words(ALLOCATE) + ANONYMOUS + hyper(0) + hyper(5000)),
    "DEALLOCATE": lambda name: nfs.on(dirty(name), words(DEALLOCATE) + ANONYMOUS + hyper(0) + hyper(2)),
}
for name, change in CHANGES.items():
    change(name)
confirmed = {name: shown(name) for name in CHANGES}
nfs.set(dirty("dated"), TIME_MODIFY_SET, words(1) + hyper(1234) + words(0))
nfs.on(dirty("labelled"), words(SETXATTR, 0) + opaque(b"key") + opaque(b"value"))
os.kill(int(Path("gateway/pid").read_text()), signal.SIGKILL)

for name, attributes in confirmed.items():
    found = Path("a", name).stat()
    check((found.st_size, found.st_mtime_ns, found.st_mode & 0o7777), attributes, name)
check(Path("a/DEALLOCATE").read_bytes(), b"\0\0stable", "the hole of DEALLOCATE")
check(Path("a/dated").stat().st_mtime, 1234, "SETATTR of the mtime of unstable data")
check(os.getxattr("a/labelled", "user.key"), b"value", "SETXATTR")
done()
