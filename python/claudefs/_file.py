"""File objects. After a fork or unpickling they reopen the same inode, at the same position."""

from __future__ import annotations

import contextlib
import copy
import errno
import io
import os
import shutil
from collections.abc import Callable, Sequence
from ctypes import sizeof
from types import TracebackType
from typing import TYPE_CHECKING, Any

from ._abi import SET_SIZE, Changes, in_range, lib, os_error
from ._connection import Settings, add_writer, connect
from ._handle import Handle
from ._interrupt import limited
from ._memory import blank_bytes
from ._raw import Inode, RawFile, WriteBuffer

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer, WriteableBuffer

BUFFER_BYTES = 256 << 10
INTERRUPTED_CLOSE_S = 2.0
_CREATION_FLAGS = {"r": 0, "w": os.O_CREAT | os.O_TRUNC, "x": os.O_CREAT | os.O_EXCL, "a": os.O_CREAT | os.O_APPEND}


def open_flags(mode: str) -> int:
    """Return the flags of open(2) for a binary mode."""
    kind = mode.replace("b", "", 1).replace("+", "", 1)
    if kind not in _CREATION_FLAGS:
        raise ValueError(f"invalid mode: {mode!r}")
    if "+" in mode:
        return _CREATION_FLAGS[kind] | os.O_RDWR
    return _CREATION_FLAGS[kind] | (os.O_RDONLY if kind == "r" else os.O_WRONLY)


def _writable_view(buffer: WriteableBuffer) -> memoryview:
    view = memoryview(buffer)
    if view.readonly or not view.c_contiguous:
        raise TypeError("the buffer must be writable and contiguous")
    return view


class File(io.RawIOBase):
    """A binary file from ClaudeFileSystem.open(). flush() and close() make its data durable.

    Small writes are buffered. Other transfers use the caller's memory, release the GIL, and are short
    only at the end of the file.
    """

    _raw: RawFile
    _buffer: WriteBuffer | None = None
    _buffer_bytes = 0
    _opened = False

    def __init__(
        self, settings: Settings, path: str, mode: str, *, buffer_bytes: int = BUFFER_BYTES, permissions: int = 0o666
    ) -> None:
        flags = open_flags(mode)
        handle = Handle(connect(settings), path, flags, permissions)
        attr = handle.open()
        inode = Inode(settings, path, flags & (os.O_ACCMODE | os.O_APPEND), attr.ino, attr.generation)
        self.path, self.mode = path, mode
        self._attach(inode, handle, attr.size if flags & os.O_APPEND else 0, min(buffer_bytes, BUFFER_BYTES))

    def _attach(self, inode: Inode, handle: Handle | None, position: int, buffer_bytes: int) -> None:
        self._raw, self._buffer_bytes = RawFile(inode, handle, position, max(buffer_bytes, 1)), buffer_bytes
        self._opened = True
        if self._raw.writable():
            self._buffer = WriteBuffer(self._raw, max(buffer_bytes, 1))
            if buffer_bytes and type(self).write is File.write:
                vars(self)["write"] = self._buffer.write  # a Python method would cost three times as much
            add_writer(inode.settings, self)

    def __repr__(self) -> str:
        return f"<claudefs.File {self.path!r} mode={self.mode!r}>"

    def __getstate__(self) -> dict[str, object]:
        raw = self._drained()
        state = {name: value for name, value in vars(self).items() if name not in ("write", "_buffer")}
        return {**state, "_raw": (raw.inode, None, raw.tell(), self._buffer_bytes)}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state, _opened=False)
        self._attach(*state["_raw"])

    def __reduce__(self) -> tuple[Callable[..., File], tuple[type[File]], dict[str, object]]:
        return _blank_file, (type(self),), self.__getstate__()

    def _check(self, permitted: bool = True) -> None:
        if self.closed:
            raise ValueError("I/O operation on closed file")
        if not permitted:
            raise io.UnsupportedOperation(f"{self.path} is open with mode {self.mode!r}")

    def _drained(self, permitted: bool = True) -> RawFile:
        """Return the raw file, once the library has all that was written."""
        self._check(permitted)
        if self._buffer:
            self._buffer.flush()
        return self._raw

    @property
    def size(self) -> int:
        """The current length in bytes."""
        return int((self._raw if self.closed else self._drained()).stat().size)

    def readable(self) -> bool:
        """Return whether the mode permits reading."""
        return self._raw.readable()

    def writable(self) -> bool:
        """Return whether the mode permits writing."""
        return self._raw.writable()

    def seekable(self) -> bool:
        """Return True."""
        return True

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        """Set and return the position."""
        return self._drained().seek(offset, whence)

    def tell(self) -> int:
        """Return the position."""
        if self._buffer and not self.closed and not self._raw.inode.flags & os.O_APPEND:
            return self._buffer.tell()
        return self._drained().tell()

    def readinto(self, buffer: WriteableBuffer) -> int:
        """Fill ``buffer``, and return the number of bytes."""
        return self._drained(self.readable()).read(_writable_view(buffer))

    def readinto_ranges(self, ranges: Sequence[tuple[int, WriteableBuffer]]) -> list[int]:
        """Fill each ``(offset, buffer)`` concurrently, and return the counts. The position is unchanged."""
        views = [(in_range("offset", offset), _writable_view(buffer)) for offset, buffer in ranges]
        return self._drained(self.readable()).use(lambda handle: handle.read_many(views))

    def read(self, size: int | None = -1) -> bytes:
        """Read ``size`` bytes, or to the end of the file."""
        if size is None or size < 0:
            return self.readall()
        data = blank_bytes(size)
        return data[: self._drained(self.readable()).read(memoryview(data))]

    def readall(self) -> bytes:
        """Read to the end of the file."""
        return self.read(max(self.size - self.tell(), 0))

    def write(self, data: ReadableBuffer) -> int:
        """Write all of ``data``. Other clients see it once it has left the buffer."""
        self._check(self.writable())
        assert self._buffer
        count = self._buffer.write(data)
        if not self._buffer_bytes:
            self._buffer.flush()
        return count

    def truncate(self, size: int | None = None) -> int:
        """Set the length, by default to the position."""
        raw = self._drained(self.writable())
        size = in_range("size", raw.tell() if size is None else size)
        raw.call(lib.claudefs_fsetattr, Changes(struct_size=sizeof(Changes), mask=SET_SIZE, size=size), None)
        return size

    def copy_from(self, source: File) -> None:
        """Replace the content by that of a file of the same file system. The servers share the data."""
        reader, writer = source._drained(source.readable()), self._drained(self.writable())
        if reader.inode.settings != writer.inode.settings:
            raise os_error(errno.EXDEV, self.path)
        if reader.inode.ino == writer.inode.ino:
            raise shutil.SameFileError(f"{source.path!r} and {self.path!r} are the same file")
        if self.size:
            self.truncate(0)
        writer.use(lambda target: reader.use(target.copy_from))

    def flush(self) -> None:
        """Make the written data durable, since no kernel would keep it if the process died."""
        self._check()
        if self._buffer and not self._raw.closed:
            self._drained().sync()

    def fsync(self) -> None:
        """Make the data durable in the cluster. os.fsync() and os.sync() cannot."""
        self._drained().call(lib.claudefs_fsync)

    def close(self) -> None:
        """Make the data durable, and close the file. Raises OSError if data was not stored."""
        try:
            if self._opened:
                (self._buffer or self._raw).close()
        finally:
            if not self._opened or self._raw.closed:  # not if a signal handler has raised an exception before
                super().close()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if isinstance(error, KeyboardInterrupt):
            with contextlib.suppress(TimeoutError), limited(INTERRUPTED_CLOSE_S):
                self.close()
        self.close()

    def __del__(self) -> None:
        """See _raw.py. What a wrapper writes from now on must not stay in the buffer."""
        if self._buffer and not self.closed:
            vars(self).pop("write", None)
            self._buffer_bytes = 0
            self._buffer.flush()


def _blank_file(cls: type[File]) -> File:
    return cls.__new__(cls)


class BufferedFile(io.BufferedReader):
    """A file that is open for reading. Reads larger than the block size bypass its buffer."""

    raw: File

    def __init__(self, raw: File, block_size: int = BUFFER_BYTES) -> None:
        super().__init__(raw, block_size)
        self.path, self.blocksize = raw.path, block_size

    @property
    def size(self) -> int:
        """The current length in bytes."""
        return self.raw.size

    def __reduce_ex__(self, protocol: object) -> tuple[type[BufferedFile], tuple[File, int], tuple[int]]:
        return type(self), (copy.copy(self.raw), self.blocksize), (self.tell(),)

    def __setstate__(self, state: tuple[int]) -> None:
        self.seek(*state)
