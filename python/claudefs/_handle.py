"""An open file of one connection."""

import errno
import os
import threading
from collections.abc import Callable, Sequence
from ctypes import c_void_p

from . import _namespace, _queue
from ._abi import Attr, Caller, check, lib, os_error
from ._connection import Connection, is_repeatable
from ._memory import address_of

_OPEN_TRIES = 8  # while other clients keep replacing the file


class Handle:
    """A struct claudefs_file. Its calls are serialised, so that none overlaps the close."""

    pointer = c_void_p()  # for __del__, if a signal handler has ended __init__

    def __init__(self, connection: Connection, path: str, flags: int, permissions: int = 0o666) -> None:
        self.connection, self.path, self.flags = connection, path, flags
        self._permissions = permissions
        self._queued = False
        self.pointer = c_void_p()
        self.lock = threading.RLock()

    def open(self) -> Attr:
        """Open or create the file at the path."""
        for _ in range(_OPEN_TRIES):
            try:
                attr = self._create() if self.flags & os.O_CREAT else None
                if not attr:
                    attr = _namespace.resolve(self.connection, self.path)
                    self.open_inode(attr.ino)
                return attr
            except OSError as error:
                if error.errno != errno.ESTALE:
                    raise
        raise os_error(errno.ESTALE, self.path)

    def _create(self) -> Attr | None:
        """Return None for a symbolic link."""
        attr, entry = Attr(), _namespace.entry_of(self.connection, self.path)
        args = (*entry, self.flags, self._permissions, self.pointer, attr)
        try:
            self.connection.call(self.path, lib.claudefs_create, *args, repeatable=not self.flags & os.O_EXCL)
        except OSError as error:
            if error.errno != errno.ELOOP:
                raise
            return None
        return attr

    def open_inode(self, ino: int) -> None:
        """Open an existing file."""
        self.connection.call(self.path, lib.claudefs_open, ino, self.flags & ~os.O_CREAT, self.pointer)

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

    def close(self) -> None:
        """Make written data durable, and close. Does nothing after a fork or a disconnect."""
        if not self.pointer or not self.connection.usable:
            return
        with self.lock:
            if self._queued:
                raise RuntimeError(f"reentrant call: {self.path} is being read")
            try:
                if self.pointer and self.flags & os.O_ACCMODE != os.O_RDONLY:
                    self.call(lib.claudefs_fsync)
            finally:
                pointer, self.pointer = self.pointer, c_void_p()
                result = self.connection.run(lambda _: lib.claudefs_close(pointer))
        check(result, self.path)

    def __del__(self) -> None:
        self.close()
