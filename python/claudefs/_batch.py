"""Reads of many files by path. Each result is the data or that file's error."""

import contextlib
import errno
import os
from collections.abc import Sequence
from ctypes import Array, c_void_p
from typing import NamedTuple

from . import _queue
from ._abi import ROOT_INO, WholeFile, check, encode, lib, os_error
from ._connection import Connection
from ._handle import Handle
from ._memory import blank_bytes

FILES_PER_CALL = 256
_SLICED_BYTES_MAX = 128 << 10  # reading such a file whole costs less than a request for its lease

Result = bytes | OSError


class Range(NamedTuple):
    """A part of a file, with the meaning of a slice."""

    path: str
    start: int | None = None
    end: int | None = None


def unwrap(result: Result) -> bytes:
    """Return the data, or raise the error."""
    if isinstance(result, OSError):
        raise result
    return result


def _file_error(code: int, path: str) -> OSError:
    """Return the error of one file, but raise one that the remaining files would repeat."""
    if code in (errno.ETIMEDOUT, errno.EINTR):
        raise os_error(code, path)
    return os_error(code, path)


def _call_read_files(connection: Connection, files: Array[WholeFile]) -> None:
    def read(queue: c_void_p) -> None:
        count = check(lib.claudefs_read_files(queue, ROOT_INO, files, len(files)), None)
        if count < len(files) and any(file.result == -errno.EINTR for file in files):
            raise os_error(errno.EINTR, None)

    connection.run_queued(read)


def read_small(connection: Connection, paths: Sequence[str], limit: int = _queue.PIECE_BYTES) -> list[Result | None]:
    """Read at most FILES_PER_CALL files. None: the file has more than ``limit`` bytes, or is growing."""
    array = (WholeFile * len(paths))()
    files = list(array)
    for file, path in zip(files, paths):
        file.path = encode(path)
    _call_read_files(connection, array)  # without buffers, it reports the sizes
    buffers = []
    for file, path in zip(files, paths):
        if file.result == -errno.ETIMEDOUT:
            raise os_error(errno.ETIMEDOUT, path)
        file.size = size = file.file_size if file.file_size <= limit else 0
        file.buf = buffer = blank_bytes(size)
        buffers.append(buffer)
    _call_read_files(connection, array)
    results: list[Result | None] = []
    for file, path, buffer in zip(files, paths, buffers):
        if file.result >= 0:
            results.append(buffer[: file.result])
        else:
            results.append(None if file.result == -errno.ERANGE else _file_error(-file.result, path))
    return results


def _read_large(connection: Connection, ranges: Sequence[Range]) -> list[Result]:
    return connection.hold(lambda: _open_and_read(connection, ranges)) if ranges else []


def _open_and_read(connection: Connection, ranges: Sequence[Range]) -> list[Result]:
    results: list[Result] = []
    reads: dict[int, _queue.Read] = {}
    opened: dict[str, tuple[Handle, int]] = {}
    with contextlib.ExitStack() as stack:
        for index, (path, start, end) in enumerate(ranges):
            try:
                if path not in opened:
                    handle = stack.enter_context(contextlib.closing(Handle(connection, path, os.O_RDONLY)))
                    opened[path] = handle, handle.open().size
            except OSError as error:
                results.append(_file_error(error.errno or errno.EIO, path))
                continue
            handle, size = opened[path]
            span = range(size)[start:end]
            results.append(buffer := blank_bytes(len(span)))
            reads[index] = _queue.Read(handle.pointer, span.start, memoryview(buffer))
        for index, count in zip(reads, _queue.read_all(connection, list(reads.values()))):
            results[index] = unwrap(results[index])[:count] if count >= 0 else _file_error(-count, ranges[index].path)
    return results


def read_files(connection: Connection, paths: Sequence[str]) -> list[Result]:
    """Read whole files."""
    results: list[Result] = []
    for first in range(0, len(paths), FILES_PER_CALL):
        window = paths[first : first + FILES_PER_CALL]
        small = read_small(connection, window)
        large = iter(_read_large(connection, [Range(path) for path, data in zip(window, small) if data is None]))
        results += [next(large) if data is None else data for data in small]
    return results


def read_ranges(connection: Connection, ranges: Sequence[Range]) -> list[Result]:
    """Read parts of files."""
    results: list[Result] = []
    for first in range(0, len(ranges), FILES_PER_CALL):
        window = ranges[first : first + FILES_PER_CALL]
        paths = list({part.path for part in window})
        small = dict(zip(paths, read_small(connection, paths, _SLICED_BYTES_MAX)))
        large = iter(_read_large(connection, [part for part in window if small[part.path] is None]))
        for path, start, end in window:
            data = small[path]
            results.append(data[start:end] if isinstance(data, bytes) else data or next(large))
    return results
