"""File objects. After a fork or unpickling they reopen the same inode, at the same position."""

from __future__ import annotations

import contextlib
import copy
import errno
import functools
import io
import os
import posixpath
import shutil
import uuid
from collections.abc import Callable, Sequence
from ctypes import sizeof
from types import TracebackType
from typing import TYPE_CHECKING

from . import _namespace
from ._abi import SET_SIZE, Attr, Changes, in_range, lib, os_error
from ._connection import Settings, connect
from ._handle import Handle
from ._interrupt import detachable
from ._memory import blank_bytes

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer, WriteableBuffer

BUFFER_BYTES = 256 << 10
_DETACHED_WRITE_BYTES_MIN = 1 << 20  # below this, a thread costs more than the write
_WRITE_BYTES_MAX = 16 << 20  # how much may still be written after Ctrl-C
_COPY_BYTES_MAX = 1 << 30
_INTERRUPTED_CLOSE_S = 2.0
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
    """An unbuffered binary file from ClaudeFileSystem.open(). Closing it makes its data durable.

    Transfers use the caller's buffer, release the GIL, and are short only at the end of the file.
    """

    _handle: Handle | None = None

    def __init__(self, settings: Settings, path: str, mode: str) -> None:
        flags = open_flags(mode)
        self.path, self.mode = path, mode
        self._settings, self._flags = settings, flags & (os.O_ACCMODE | os.O_APPEND)
        self._handle = Handle(connect(settings), path, flags)
        attr = detachable(self._handle.open) if flags & os.O_TRUNC else self._handle.open()
        self._ino, self._generation = attr.ino, attr.generation
        self._position: int = attr.size if flags & os.O_APPEND else 0

    def __repr__(self) -> str:
        return f"<claudefs.File {self.path!r} mode={self.mode!r}>"

    def __getstate__(self) -> dict[str, object]:
        self._check_open()
        return {**self.__dict__, "_handle": None}

    def __reduce__(self) -> tuple[Callable[..., File], tuple[type[File]], dict[str, object]]:
        return _blank_file, (type(self),), self.__getstate__()

    def _check_open(self) -> None:
        if self.closed:
            raise ValueError("I/O operation on closed file")

    def _stat(self) -> Attr:
        attr = Attr()
        connect(self._settings).call(self.path, lib.claudefs_getattr, self._ino, attr)
        if attr.generation != self._generation:
            raise os_error(errno.ESTALE, self.path)
        return attr

    def _current(self, permitted: bool = True) -> Handle:
        self._check_open()
        if not permitted:
            raise io.UnsupportedOperation(f"{self.path} is open with mode {self.mode!r}")
        if not self._handle or not self._handle.connection.usable:
            handle = Handle(connect(self._settings), self.path, self._flags)
            handle.open_inode(self._stat().ino)
            self._handle = handle
        return self._handle

    @property
    def size(self) -> int:
        """The current length in bytes."""
        return int(self._stat().size)

    def readable(self) -> bool:
        """Return whether the mode permits reading."""
        return self._flags & os.O_ACCMODE != os.O_WRONLY

    def writable(self) -> bool:
        """Return whether the mode permits writing."""
        return self._flags & os.O_ACCMODE != os.O_RDONLY

    def seekable(self) -> bool:
        """Return True."""
        return True

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        """Set and return the position."""
        self._check_open()
        if in_range("whence", whence, os.SEEK_SET, os.SEEK_END) != os.SEEK_SET:
            offset += self._position if whence == os.SEEK_CUR else self.size
        if offset < 0:
            raise os_error(errno.EINVAL, self.path)
        self._position = in_range("offset", offset)
        return self._position

    def _read(self, into: memoryview) -> int:
        handle = self._current(self.readable())
        with handle.lock:
            count = handle.read(into, self._position)
            self._position += count
        return count

    def readinto(self, buffer: WriteableBuffer) -> int:
        """Fill ``buffer``, and return the number of bytes."""
        return self._read(_writable_view(buffer))

    def readinto_ranges(self, ranges: Sequence[tuple[int, WriteableBuffer]]) -> list[int]:
        """Fill each ``(offset, buffer)`` concurrently, and return the counts. The position is unchanged."""
        views = [(in_range("offset", offset), _writable_view(buffer)) for offset, buffer in ranges]
        return self._current(self.readable()).read_many(views)

    def read(self, size: int | None = -1) -> bytes:
        """Read ``size`` bytes, or to the end of the file."""
        if size is None or size < 0:
            return self.readall()
        data = blank_bytes(size)
        return data[: self._read(memoryview(data))]

    def readall(self) -> bytes:
        """Read to the end of the file."""
        return self.read(max(self.size - self.tell(), 0))

    def write(self, data: ReadableBuffer) -> int:
        """Write all of ``data`` to the library's cache. Other clients see it at once."""
        handle, view = self._current(self.writable()), memoryview(data)
        if view.nbytes < _DETACHED_WRITE_BYTES_MIN:
            self._write(handle, view)
            return view.nbytes
        for start in range(0, view.nbytes, _WRITE_BYTES_MAX):
            piece = view.cast("B")[start : start + _WRITE_BYTES_MAX]
            if piece.obj is None:  # C code frees such memory after Ctrl-C, while the write continues
                piece = memoryview(piece.tobytes())
            detachable(functools.partial(self._write, handle, piece))
        return view.nbytes

    def _write(self, handle: Handle, view: memoryview) -> None:
        with handle.lock:
            handle.write(view, self._position)
            self._position = self.size if self._flags & os.O_APPEND else self._position + view.nbytes

    def truncate(self, size: int | None = None) -> int:
        """Set the length, by default to the position."""
        handle = self._current(self.writable())
        size = in_range("size", self._position if size is None else size)
        changes = Changes(struct_size=sizeof(Changes), mask=SET_SIZE, size=size)
        detachable(lambda: handle.call(lib.claudefs_fsetattr, changes, None))
        return size

    def copy_from(self, source: File) -> None:
        """Replace the content by that of a file of the same file system. The servers share the data."""
        reader, writer, offset = source._current(source.readable()), self._current(self.writable()), 0
        if reader.connection is not writer.connection:
            raise os_error(errno.EXDEV, self.path)
        if source._ino == self._ino:
            raise shutil.SameFileError(f"{source.path!r} and {self.path!r} are the same file")
        if self.size:
            self.truncate(0)
        with writer.lock:
            if not writer.pointer:
                raise os_error(errno.EBADF, self.path)
            while count := reader.call(lib.claudefs_copy_range, offset, writer.pointer, offset, _COPY_BYTES_MAX):
                offset += count

    def fsync(self) -> None:
        """Make the data durable in the cluster. os.fsync() and os.sync() cannot."""
        handle = self._current()
        detachable(lambda: handle.call(lib.claudefs_fsync))

    def close(self) -> None:
        """Make the data durable, and close the file. Raises OSError if data was not stored."""
        self._close(None)

    def _close(self, timeout_s: float | None) -> None:
        handle, self._handle = self._handle, None
        super().close()
        if handle and self.writable():
            detachable(handle.close, timeout_s)
        elif handle:
            handle.close()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if isinstance(error, KeyboardInterrupt):
            with contextlib.suppress(TimeoutError):
                self._close(_INTERRUPTED_CLOSE_S)
        self.close()


def _blank_file(cls: type[File]) -> File:
    return cls.__new__(cls)


class PendingFile(File):
    """A new file that has a hidden name until commit(), as fsspec's transactions require."""

    def __init__(self, settings: Settings, path: str, mode: str) -> None:
        if not open_flags(mode) & (os.O_TRUNC | os.O_EXCL):
            raise ValueError(f"a transaction can only write whole files, not with mode {mode!r}")
        super().__init__(settings, posixpath.join(posixpath.dirname(path), f".{uuid.uuid4().hex}.tmp"), mode)
        self._target = path

    def commit(self) -> None:
        """Make the file durable, then give it its name atomically."""
        self.close()
        _namespace.rename(connect(self._settings), self.path, self._target, replace="x" not in self.mode)

    def discard(self) -> None:
        """Remove the file."""
        with contextlib.suppress(OSError):
            self.close()
        _namespace.remove(connect(self._settings), self.path)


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
