"""A user's calls through a gateway. Like a kernel's client, it recovers its state after a restart (RFC 8881)."""

import contextlib
import dataclasses
import enum
import errno
import os
import select
import time
from collections.abc import Callable
from typing import TypeVar

from access import Lock

import nfs41
from nfs41 import ANONYMOUS, FILE_SYNC, UNSTABLE, Refused, Reply, hyper, opaque, words

Result = TypeVar("Result")
PIECE_BYTES = 1 << 20
PAUSE_S = 0.1
MODE_BITMAP = words(2, 0, 1 << 1)
WHOLE_FILE = hyper(0) + hyper(2**64 - 1)
LOCK_TYPES = {Lock.SHARED: 1, Lock.EXCLUSIVE: 2}
DEFERRED = (10008, 10010, 10013)  # DELAY, DENIED, GRACE
FORGOTTEN = (10011, 10022, 10023, 10052)  # EXPIRED, STALE_CLIENTID, STALE_STATEID, BADSESSION
ERRNO = {nfs41.STALE: errno.ESTALE, nfs41.DQUOT: errno.EDQUOT}


class Operation(enum.IntEnum):
    CLOSE = 4
    GETATTR = 9
    GETFH = 10
    LOCK = 12
    LOCKU = 14
    LOOKUP = 15
    OPEN = 18
    PUTFH = 22
    PUTROOTFH = 24
    RENAME = 29
    SAVEFH = 32
    SETATTR = 34


@dataclasses.dataclass(eq=False)
class File:
    handle: bytes
    access: int
    owner: bytes = dataclasses.field(default_factory=lambda: os.urandom(8))
    open_state: bytes = ANONYMOUS
    lock_state: bytes = b""
    lock: Lock = Lock.NONE
    lost: bool = False  # its lock was not reclaimed
    unstable: list[tuple[int, bytes, bytes]] = dataclasses.field(default_factory=list)  # offset, data, verifier

    def state(self) -> bytes:
        if self.lost:
            raise OSError(errno.EIO, "the lock is lost")
        return self.lock_state or self.open_state


def current(reply: Reply) -> bytes:
    """A stateid with sequence number 0 stands for its latest version."""
    return bytes(4) + reply.take(16)[4:]


class NfsAccess:
    def __init__(self, port: int, name: str) -> None:
        self.port, self.name = port, name.encode()
        self.files: list[File] = []
        self.client: nfs41.Client
        self.recover()

    def recover(self) -> None:
        while True:
            try:
                self.client = nfs41.Client(self.port, name=self.name, reclaiming=True)
                self.client.uid = os.getuid()
                refused = [file for file in self.files if not self.reclaim(file)]
                self.client.reclaim_complete()
                break
            except (ConnectionError, Refused):
                time.sleep(PAUSE_S)
        for file in refused:
            file.open_state, file.lock_state, file.lost = ANONYMOUS, b"", file.lock != Lock.NONE

    def reclaim(self, file: File) -> bool:
        try:
            file.open_state = self.send_open(file.handle, file, words(0, 1, 0))
            if file.lock != Lock.NONE and not file.lost:
                self.send_lock(file, file.lock, reclaim=True)
        except Refused:
            return False
        return True

    def request(self, send: Callable[[], Result], repeatable: bool = True) -> Result:
        while True:
            if select.select([self.client.stream], [], [], 0)[0]:  # only an end of file comes unasked
                self.recover()
            try:
                return send()
            except ConnectionError:
                self.recover()
                if not repeatable:
                    raise OSError(errno.ECONNRESET, "the request may have taken effect") from None
            except Refused as refusal:
                status = refusal.args[0]
                if status in FORGOTTEN:
                    self.recover()
                elif status not in DEFERRED:
                    number = ERRNO.get(status, status if status < 10000 else errno.EPROTO)
                    raise OSError(number, f"NFS status {status}") from None
                time.sleep(PAUSE_S)

    def walk(self, path: str) -> bytes:
        lookups = [words(Operation.LOOKUP) + opaque(name.encode()) for name in path.split("/")]
        reply = self.request(lambda: self.client.call(words(Operation.PUTROOTFH), *lookups, words(Operation.GETFH)))
        for _ in range(len(lookups) + 1):
            reply.result()
        return reply.opaque()

    def send_open(self, handle: bytes, file: File, how: bytes) -> bytes:
        operation = words(Operation.OPEN, 0, file.access, 0) + self.client.id + opaque(file.owner) + how
        return current(self.client.on(handle, operation))

    def send_lock(self, file: File, lock: Lock, reclaim: bool = False) -> None:
        locker = words(1, 0) + file.open_state + words(0) + self.client.id + opaque(file.owner)
        operation = words(Operation.LOCK, LOCK_TYPES[lock], reclaim) + WHOLE_FILE + locker
        file.lock_state, file.lock = current(self.client.on(file.handle, operation)), lock

    def open(self, path: str, flags: int) -> File:
        file = File(b"", (flags & os.O_ACCMODE) + 1)
        if flags & os.O_CREAT:
            directory, name = os.path.split(path)
            parent = self.walk(directory)
            guarded = words(1, 1) + MODE_BITMAP + opaque(words(0o666)) + words(0) + opaque(name.encode())
            file.open_state = self.request(lambda: self.send_open(parent, file, guarded), repeatable=False)
        file.handle = self.walk(path)
        file.open_state = self.request(lambda: self.send_open(file.handle, file, words(0, 4)))
        self.files.append(file)
        return file

    def close(self, file: File) -> None:
        try:
            self.fsync(file)
        finally:
            with contextlib.suppress(OSError):
                self.lock(file, Lock.NONE)
            self.files.remove(file)
            with contextlib.suppress(ConnectionError, Refused):  # a kernel's client ignores the result too
                self.client.on(file.handle, words(Operation.CLOSE, 0) + file.open_state)

    def read(self, file: File, offset: int, size: int) -> bytes:
        def fetch() -> bytes:
            wanted = min(size - len(data), PIECE_BYTES)
            return self.client.fetch(file.handle, offset + len(data), wanted, file.state()).opaque()

        data = b""
        while len(data) < size and (piece := self.request(fetch)):
            data += piece
        return data

    def send_write(self, file: File, offset: int, data: bytes, stability: int) -> None:
        def send() -> tuple[int, bytes]:
            return self.client.write(file.handle, data[:PIECE_BYTES], stability, offset, file.state())

        while data:
            count, verifier = self.request(send)
            if stability == UNSTABLE:
                file.unstable.append((offset, data[:count], verifier))
            data, offset = data[count:], offset + count

    def write(self, file: File, offset: int, data: bytes) -> None:
        self.send_write(file, offset, data, UNSTABLE)

    def fsync(self, file: File) -> None:
        written, file.unstable = file.unstable, []
        committed = self.request(lambda: self.client.commit(file.handle)) if written else b""
        for offset, data, verifier in written:
            if verifier != committed:
                self.send_write(file, offset, data, FILE_SYNC)

    def lock(self, file: File, lock: Lock) -> None:
        def unlock() -> None:
            if file.lock_state:
                self.client.on(file.handle, words(Operation.LOCKU, 2, 0) + file.lock_state + WHOLE_FILE)

        if lock != Lock.NONE:
            self.request(lambda: self.send_lock(file, lock))
            return
        self.request(unlock)
        file.lock_state, file.lock, file.lost = b"", Lock.NONE, False

    def mode(self, path: str) -> int:
        handle = self.walk(path)
        reply = self.request(lambda: self.client.on(handle, words(Operation.GETATTR) + MODE_BITMAP))
        reply.take(4 * reply.word())
        return int.from_bytes(reply.opaque(), "big")

    def chmod(self, path: str, mode: int) -> None:
        handle, operation = self.walk(path), words(Operation.SETATTR) + ANONYMOUS + MODE_BITMAP + opaque(words(mode))
        self.request(lambda: self.client.on(handle, operation), repeatable=False)

    def rename(self, old: str, new: str) -> None:
        source, target = (words(Operation.PUTFH) + opaque(self.walk(os.path.dirname(path))) for path in (old, new))
        names = b"".join(opaque(os.path.basename(path).encode()) for path in (old, new))
        operations = source, words(Operation.SAVEFH), target, words(Operation.RENAME) + names
        self.request(lambda: self.client.call(*operations), repeatable=False)

    def unlink(self, path: str) -> None:
        directory, name = os.path.split(path)
        handle = self.walk(directory)
        self.request(lambda: self.client.remove(handle, name), repeatable=False)

    def end(self) -> None:
        self.client.stream.close()
