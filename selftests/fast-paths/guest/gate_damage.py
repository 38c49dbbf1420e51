"""gate_damage.py FILE: reads the intact parts of a file while a thread retries its damaged start."""

import errno
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

PAGE = 4096
fd = os.open(sys.argv[1], os.O_RDONLY)
failed, finished = threading.Event(), threading.Event()


def read_damaged():
    while not finished.is_set():
        try:
            os.pread(fd, PAGE, 0)
        except OSError as error:
            assert error.errno == errno.EIO
            failed.set()


def read_intact(number):
    return os.pread(fd, PAGE, (256 + number * 389 % 1024) * PAGE)


with ThreadPoolExecutor(9) as pool:
    pool.submit(read_damaged)
    try:
        assert failed.wait(120), "the damaged block gives no EIO"
        assert set(pool.map(read_intact, range(200))) == {b"y\n" * (PAGE // 2)}
    finally:
        finished.set()
