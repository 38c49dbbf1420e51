"""rewrite.py A B ROUNDS: truncates a file as A and rewrites it as B, beside stat(2) and reads."""

import contextlib
import itertools
import os
import random
import sys
import time

from rounds import race

path_a, path_b, rounds = sys.argv[1:]
a = os.open(path_a, os.O_CREAT | os.O_RDWR)
b = os.open(path_b, os.O_RDWR)


def repeat(call):
    while True:
        call()
        if random.getrandbits(1):
            time.sleep(0.00005)
        yield


def ask_like_ls():
    with contextlib.suppress(OSError):
        os.getxattr(b, "security.capability")


calls = [lambda: os.fstat(b), lambda: os.stat(path_b)] * 2 + [lambda: os.pread(b, 10, 0)]
calls.append(ask_like_ls)
writes = (
    lambda data: os.pwrite(b, data, 7),
    lambda data: os.write(b, data),
    lambda data: os.writev(b, [data[:50], b"", data[50:151], data[151:]]),
    lambda data: os.pwritev(b, [data[:151], data[151:]], 7),
)
size = 300


def rewrite():
    for number in itertools.count(1):
        data = os.urandom(size) if number % 7 else bytes(size)
        os.lseek(b, 7, os.SEEK_SET)
        os.ftruncate(a, 100)
        if number % 3:
            time.sleep(random.random() * 0.0004)
        assert writes[number % 4](data) == size
        assert os.pread(a, size, 7) == data, f"write {number} is stored differently"
        yield


race(int(rounds), rewrite(), *map(repeat, calls))
