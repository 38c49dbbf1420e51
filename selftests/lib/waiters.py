"""Usage: waiters.py create|read PATH... Creates the files, or reads a byte of each, all at once."""
import os
import sys
from concurrent.futures import ThreadPoolExecutor


def create(path):
    os.close(os.open(path, os.O_CREAT | os.O_WRONLY, 0o644))


def read(path):
    if not os.read(os.open(path, os.O_RDONLY), 1):
        raise EOFError(path)


paths = sys.argv[2:]
with ThreadPoolExecutor(len(paths)) as pool:
    list(pool.map({"create": create, "read": read}[sys.argv[1]], paths))
