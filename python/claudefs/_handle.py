"""An open file of one connection."""

import errno
import os
import threading
from collections.abc import Callable, Sequence
from ctypes import c_void_p

from . import _namespace, _queue
from ._abi import Attr, check, lib, os_error
from ._connection import Connection
from ._memory import address_of

_OPEN_TRIES = 8  # while other clients keep replacing the file


class Handle:
    """A struct claudefs_file. Its calls are serialised, so that none overlaps the close."""

    def __init__(self, connection: Connection, path: str, flags: int) -> None:
        self.connection, self.path, self.flags = connection, path, flags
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
        try:
            self.connection.call(self.path, lib.claudefs_create, *entry, self.flags, 0o666, self.pointer, attr)
        except OSError as error:
            if error.errno != errno.ELOOP:
                raise
            return None
        return attr

    def open_inode(self, ino: int) -> None:
        """Open an existing file."""
        self.connection.call(self.path, lib.claudefs_open, ino, self.flags & ~os.O_CREAT, self.pointer)

    def call(self, function: Callable[..., int], *args: object) -> int:
        """Call a function whose first parameters are a file and a caller."""
        with self.lock:
            if not self.pointer:
                raise os_error(errno.EBADF, self.path)
            return check(self.connection.run(lambda caller: function(self.pointer, caller, *args)), self.path)

    def read(self, into: memoryview, offset: int) -> int:
        """Fill ``into``, or read to the end of the file."""
        if into.nbytes > _queue.PIECE_BYTES:
            return self.read_many([(offset, into)])[0]
        return self._transfer(lib.claudefs_read, into, offset)

    def read_many(self, ranges: Sequence[tuple[int, memoryview]]) -> list[int]:
        """As read(), for many offsets at once."""
        with self.lock:
            reads = [_queue.Read(self.pointer, offset, into) for offset, into in ranges]
            return [check(count, self.path) for count in _queue.read_all(self.connection, reads)]

    def write(self, data: memoryview, offset: int) -> None:
        """Write all of ``data``."""
        if self._transfer(lib.claudefs_write, data, offset) < data.nbytes:
            raise os_error(errno.EIO, self.path)

    def _transfer(self, function: Callable[..., int], view: memoryview, offset: int) -> int:
        address, size, done = address_of(view), view.nbytes, 0
        while done < size and (count := self.call(function, address + done, size - done, offset + done)):
            done += count
        return done

    def close(self) -> None:
        """Make written data durable, and close. Does nothing after a fork or a disconnect."""
        if not self.connection.usable:
            return
        with self.lock:
            try:
                if self.pointer and self.flags & os.O_ACCMODE != os.O_RDONLY:
                    self.call(lib.claudefs_fsync)
            finally:
                pointer, self.pointer = self.pointer, c_void_p()
                result = self.connection.run(lambda _: lib.claudefs_close(pointer))
        check(result, self.path)
