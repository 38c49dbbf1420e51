"""An open file of one session."""

import errno
import os
import threading
from collections.abc import Callable, Sequence
from ctypes import c_void_p

from . import _namespace, _queue
from ._abi import Attr, Caller, check, lib, os_error
from ._connection import Connection, Session, is_repeatable
from ._memory import address_of

_COPY_BYTES_MAX = 1 << 30
_OPEN_TRIES = 8  # while other clients keep replacing the file


class Handle:
    """A struct claudefs_file. Its calls are serialised, so that none overlaps the close.

    It dies with its session, so all from open() or is_live() to its use belongs in one Connection.hold().
    """

    pointer = c_void_p()  # for __del__, if a signal handler has ended __init__

    def __init__(self, connection: Connection, path: str, flags: int, permissions: int = 0o666) -> None:
        self.connection, self.path, self.flags = connection, path, flags
        self._permissions = permissions
        self._queued = self.dirty = False
        self._session: Session | None = None
        self.pointer = c_void_p()
        self.lock = threading.RLock()

    def is_live(self) -> bool:
        """Return whether it is open, in the current session."""
        return bool(self.pointer) and self._session is self.connection.session

    def _open_with(self, function: Callable[..., int], *args: object, repeatable: bool, trusted: bool = False) -> None:
        def work(caller: Caller) -> None:
            self._session = self.connection.session
            if trusted:
                caller.uid = 0
            check(function(self.connection.pointer, caller, *args), self.path)

        self.connection.run(work, repeatable=repeatable)

    def open(self) -> Attr:
        """Open or create the file at the path."""
        for _ in range(_OPEN_TRIES):
            try:
                if self.flags & os.O_CREAT:
                    return self._create()
                attr = _namespace.resolve(self.connection, self.path)
                self.open_inode(attr.ino)
                return attr
            except OSError as error:
                if error.errno != errno.ESTALE:
                    raise
        raise os_error(errno.ESTALE, self.path)

    def _create(self) -> Attr:
        attr, path = Attr(), self.path
        for _ in range(_OPEN_TRIES):
            args = (*_namespace.entry_of(self.connection, path), self.flags, self._permissions, self.pointer, attr)
            try:
                self._open_with(lib.claudefs_create, *args, repeatable=not self.flags & os.O_EXCL)
            except OSError as error:
                if error.errno != errno.ELOOP:
                    raise
                path = _namespace.follow_links(self.connection, path)
            else:
                return attr
        raise os_error(errno.ELOOP, self.path)

    def open_inode(self, ino: int, *, trusted: bool = False) -> None:
        """Open an existing file. ``trusted``: an earlier open has checked the permissions."""
        self._open_with(lib.claudefs_open, ino, self.flags, self.pointer, repeatable=True, trusted=trusted)

    def call(self, function: Callable[..., int], *args: object, repeatable: bool = False) -> int:
        """Call a function whose first parameters are a file and a caller."""

        def work(caller: Caller) -> int:
            pointer = self.pointer  # a signal handler may have closed it until now
            return check(function(pointer, caller, *args) if pointer else -errno.EBADF, self.path)

        with self.lock:
            return self.connection.run(work, repeatable=repeatable or is_repeatable(function))

    def read(self, into: memoryview, offset: int) -> int:
        """Fill ``into``, or read to the end of the file."""
        if into.nbytes > _queue.PIECE_BYTES:
            return self.read_many([(offset, into)])[0]
        address, size, done = address_of(into), into.nbytes, 0
        while done < size and (count := self.call(lib.claudefs_read, address + done, size - done, offset + done)):
            done += count
        return done

    def read_many(self, ranges: Sequence[tuple[int, memoryview]]) -> list[int]:
        """As read(), for many offsets at once."""
        with self.lock:
            outer = self._queued
            try:
                self._queued = True
                reads = [_queue.Read(self.pointer, offset, into) for offset, into in ranges]
                return [check(count, self.path) for count in _queue.read_all(self.connection, reads)]
            finally:
                self._queued = outer

    def copy_from(self, source: "Handle") -> None:
        """Write all of ``source`` at the same offsets."""
        offset = 0
        with self.lock:
            if not self.pointer:
                raise os_error(errno.EBADF, self.path)
            self.dirty = True
            while count := source.call(lib.claudefs_copy_range, offset, self.pointer, offset, _COPY_BYTES_MAX):
                offset += count

    def report_loss(self) -> None:
        """Raise the error of a disconnect that had data of this file to store, once."""
        if self.dirty and self._session and (failure := self._session.failure):
            self.dirty = False
            raise OSError(failure.errno, failure.strerror, self.path)

    def _if_live(self, work: Callable[[], None]) -> None:
        def locked() -> None:
            if self.is_live():  # after a fork, the lock may be held for ever
                with self.lock:
                    if self.pointer:
                        work()
            self.report_loss()

        if self.pointer:
            self.connection.hold(locked)

    def _sync(self) -> None:
        if self.flags & os.O_ACCMODE != os.O_RDONLY:
            self.call(lib.claudefs_fsync)
            self.dirty = False

    def sync(self) -> None:
        """Make written data durable. A disconnect has done that already."""
        self._if_live(self._sync)

    def _close(self) -> None:
        if self._queued:
            raise RuntimeError(f"reentrant call: {self.path} is being read")
        try:
            self._sync()
        finally:
            pointer, self.pointer = self.pointer, c_void_p()
            result = lib.claudefs_close(pointer)
        check(result, self.path)

    def close(self) -> None:
        """As sync(), and close."""
        self._if_live(self._close)

    def __del__(self) -> None:
        self.close()
