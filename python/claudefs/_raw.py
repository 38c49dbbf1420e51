"""What a File has below its write buffer: an inode and a position.

The garbage collector finalises a file and its wrappers in any order. So finalizers store data and
release the handle, but close nothing, and the inode is opened again if a wrapper still writes.
"""

from __future__ import annotations

import contextlib
import errno
import io
import mmap
import os
from collections.abc import Callable, Iterator
from ctypes import c_int64, c_size_t, sizeof
from dataclasses import dataclass
from typing import TYPE_CHECKING, TypeVar, cast

from ._abi import Attr, in_range, lib, os_error
from ._connection import Settings, connect
from ._handle import Handle
from ._memory import address_of

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer

T = TypeVar("T")
_WRITE_BYTES_MAX = 16 << 20  # between runs of signal handlers


@dataclass(frozen=True)
class Inode:
    """All that is needed to open a file again, in any process."""

    settings: Settings
    path: str
    flags: int
    ino: int
    generation: int


@contextlib.contextmanager
def _explaining_stale() -> Iterator[None]:
    """The servers keep a removed file only for the sessions that had it open."""
    try:
        yield
    except OSError as error:
        if error.errno == errno.ESTALE:
            error.strerror = "the file was removed or replaced, so it cannot be opened again"
        raise


class RawFile:
    """The raw stream of a WriteBuffer. It is no io.RawIOBase, whose ``closed`` costs more than a write."""

    __slots__ = ("_buffer_bytes", "_handle", "_unreported", "closed", "inode", "position")

    def __init__(self, inode: Inode, handle: Handle | None, position: int, buffer_bytes: int) -> None:
        self.inode, self._handle, self._buffer_bytes = inode, handle, buffer_bytes
        self.closed = False
        # Forked writers share their position, or they would overwrite each other.
        self.position = c_int64.from_buffer(mmap.mmap(-1, sizeof(c_int64))) if self.writable() else c_int64()
        self.position.value = position
        self._unreported = c_size_t()

    def readable(self) -> bool:
        """Return whether the mode permits reading."""
        return self.inode.flags & os.O_ACCMODE != os.O_WRONLY

    def writable(self) -> bool:
        """Return whether the mode permits writing."""
        return self.inode.flags & os.O_ACCMODE != os.O_RDONLY

    def seekable(self) -> bool:
        """Return True."""
        return True

    def stat(self) -> Attr:
        """Return the current attributes."""
        attr, inode = Attr(), self.inode
        with _explaining_stale():
            connect(inode.settings).call(inode.path, lib.claudefs_getattr, inode.ino, attr)
            if attr.generation != inode.generation:
                raise os_error(errno.ESTALE, inode.path)
        return attr

    def _live_handle(self) -> Handle:
        """An open file keeps its access, as a descriptor does. An unpickled one must have it now."""
        if (previous := self._handle) and previous.is_live():
            return previous
        if previous:
            previous.report_loss()
        handle = Handle(connect(self.inode.settings), self.inode.path, self.inode.flags)
        with _explaining_stale():
            handle.open_inode(self.stat().ino, trusted=previous is not None)
        if self._handle is not previous:  # another thread was faster
            handle.close()
            return self._live_handle()
        self._handle = handle
        return handle

    def use(self, work: Callable[[Handle], T]) -> T:
        """Call ``work`` with the open file of this process. No disconnect can end it meanwhile."""
        return connect(self.inode.settings).hold(lambda: work(self._live_handle()))

    def call(self, function: Callable[..., int], *args: object) -> int:
        """As Handle.call()."""
        return self.use(lambda handle: handle.call(function, *args))

    def tell(self) -> int:
        """Return the position."""
        return self.position.value - self._unreported.value

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        """Set and return the position."""
        if (offset, whence) == (0, os.SEEK_CUR):
            return self.tell()
        if in_range("whence", whence, os.SEEK_SET, os.SEEK_END) != os.SEEK_SET:
            offset += self.tell() if whence == os.SEEK_CUR else self.stat().size
        if offset < 0:
            raise os_error(errno.EINVAL, self.inode.path)
        self.position.value = offset = in_range("offset", offset)
        return offset

    def read(self, into: memoryview) -> int:
        """Fill ``into``. After an exception, also that of a signal handler, the position is unchanged."""
        start = None

        def advance(handle: Handle) -> int:
            nonlocal start
            with handle.lock:
                start = self.position.value
                count = handle.read(into, start)
                self.position.value = start + count
            return count

        try:
            count = self.use(advance)
        except BaseException:
            if start is not None:
                self.position.value = start
            raise
        return count

    def write(self, data: ReadableBuffer) -> int:
        """Write a part of ``data`` to the library, and return its length.

        If a signal handler raises an exception after the library has taken the bytes, the buffer offers
        them again. They must then only be counted. No handler runs between the last three statements.
        """
        written, view = self._unreported, memoryview(data)
        if not written.value:
            try:
                self.use(lambda handle: self._write(handle, view))
            except BaseException:
                if view.nbytes > self._buffer_bytes:  # the caller's own memory, which is not offered again
                    written.value = 0
                raise
        count = written.value
        written.value = 0
        return count

    def _write(self, handle: Handle, view: memoryview) -> None:
        append = self.inode.flags & os.O_APPEND
        args = (address_of(view), min(view.nbytes, _WRITE_BYTES_MAX), self.position, self._unreported)
        with handle.lock:
            handle.dirty = True
            handle.call(lib.claudefs_write_next, *args, repeatable=not append)
        if view.nbytes and not self._unreported.value:
            raise os_error(errno.EIO, self.inode.path)
        if append:
            self.position.value = self.stat().size

    def sync(self) -> None:
        """Make durable what this process has written."""
        if handle := self._handle:
            handle.sync()

    def release(self) -> None:
        """As sync(), and give the handle up."""
        if handle := self._handle:
            handle.close()

    def close(self) -> None:
        """As release(), for good."""
        self.closed = True
        self.release()


class WriteBuffer(io.BufferedWriter):
    """Collects small writes without running Python code. Its flush() only hands them to the library."""

    def __init__(self, raw: RawFile, buffer_bytes: int) -> None:
        super().__init__(cast(io.RawIOBase, raw), buffer_bytes)

    def __del__(self) -> None:
        if not self.closed:
            self.flush()
            cast(RawFile, self.raw).release()
