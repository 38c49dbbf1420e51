"""truncation.py READER_DIR WRITER_DIR ROUNDS: reads a file while it is truncated.

The file never contains a zero byte, so a read that returns one has gone beyond its end.
"""

import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

PAGE = os.sysconf("SC_PAGE_SIZE")
FULL = 64 * PAGE


def read_until(stop, started, path, offset):
    fd = os.open(path, os.O_RDONLY)
    zeros, last = 0, False
    while not last:
        last = stop.is_set()
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        started.set()
        zeros += 0 in os.pread(fd, 2 * PAGE, offset)
    os.close(fd)
    return zeros


def main(reader, writer, rounds):
    failures = 0
    with ThreadPoolExecutor(1) as pool:
        for turn in range(rounds):
            # Every file system zeroes a partial page under a reader that is copying it. Only
            # another mount's truncation may therefore end within a page.
            size = (0, 3 * PAGE, 3 * PAGE + 100 * (reader != writer))[turn % 3]
            with open(f"{writer}/file", "wb") as file:
                file.write(b"x" * FULL)
            stop, started = threading.Event(), threading.Event()
            zeros = pool.submit(read_until, stop, started, f"{reader}/file", turn % 5 * PAGE)
            started.wait(60)
            if size:
                os.truncate(f"{writer}/file", size)
            else:
                os.close(os.open(f"{writer}/file", os.O_WRONLY | os.O_TRUNC))
            stop.set()
            failures += bool(zeros.result())
    print(failures)


main(sys.argv[1], sys.argv[2], int(sys.argv[3]))
