"""Usage: waiters.py COUNT STATEMENT. Runs a Python statement in COUNT threads, with `i` from 1.

Fails if one of them raises an exception.
"""
import os
import sys
from concurrent.futures import ThreadPoolExecutor

count, statement = int(sys.argv[1]), compile(sys.argv[2], "statement", "exec")
with ThreadPoolExecutor(count) as pool:
    list(pool.map(lambda i: exec(statement, {"os": os, "i": i}), range(1, count + 1)))
