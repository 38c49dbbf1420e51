"""Reads of open files into memory, many at a time."""

import errno
from collections.abc import Iterator, Sequence
from ctypes import addressof, c_void_p
from typing import NamedTuple

from ._abi import Io, check, lib, os_error
from ._connection import QUEUE_DEPTH, Connection
from ._memory import address_of

PIECE_BYTES = 1 << 20
_IN_FLIGHT_BYTES_MAX = 32 * PIECE_BYTES


class Read(NamedTuple):
    """A request to fill ``into`` from a struct claudefs_file."""

    file: c_void_p
    offset: int
    into: memoryview


def _pieces(reads: Sequence[Read]) -> Iterator[Io]:
    """Split at checksum boundaries, so that the pieces of one read overlap."""
    for index, (file, offset, into) in enumerate(reads):
        address, done = address_of(into), 0
        while done < into.nbytes:
            size = min(into.nbytes - done, PIECE_BYTES - (offset + done) % PIECE_BYTES)
            yield Io(file=file, buf=address + done, size=size, offset=offset + done, user=index)
            done += size


def read_all(connection: Connection, reads: Sequence[Read]) -> list[int]:
    """Return for each read the number of bytes or a negative errno. A count is short at the end of the file."""
    results: list[int] = []
    in_flight: dict[int, Io] = {}  # by address; must outlive the queue's use of them
    pointers = (c_void_p * QUEUE_DEPTH)()

    def submit(queue: c_void_p, waiting: Iterator[Io]) -> None:
        count, size = 0, sum(io.size for io in in_flight.values())
        while len(in_flight) < QUEUE_DEPTH and size < _IN_FLIGHT_BYTES_MAX and (io := next(waiting, None)):
            if io.offset - reads[io.user].offset < results[io.user]:  # else the read has ended
                pointers[count] = addressof(io)
                in_flight[addressof(io)] = io
                count, size = count + 1, size + io.size
        check(lib.claudefs_queue_submit(queue, pointers, count), None)

    def complete(queue: c_void_p, io: Io) -> None:
        if 0 < io.result < io.size:  # the next read tells an error from the end of the file
            io.buf, io.offset, io.size = io.buf + io.result, io.offset + io.result, io.size - io.result
            check(lib.claudefs_queue_submit(queue, c_void_p(addressof(io)), 1), None)
            return
        if io.result <= 0:
            results[io.user] = min(results[io.user], io.result or io.offset - reads[io.user].offset)
        del in_flight[addressof(io)]

    def drive(queue: c_void_p) -> None:
        results[:] = [read.into.nbytes for read in reads]
        submit(queue, waiting := _pieces(reads))
        while in_flight:
            count = check(lib.claudefs_queue_reap(queue, pointers, len(in_flight) // 16 + 1, QUEUE_DEPTH, -1), None)
            for address in filter(None, pointers[:count]):
                complete(queue, in_flight[address])
            submit(queue, waiting)
        if -errno.EINTR in results:
            raise os_error(errno.EINTR, None)

    connection.run_queued(drive)
    return results
