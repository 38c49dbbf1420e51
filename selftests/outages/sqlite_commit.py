# SPDX-License-Identifier: MIT
"""See sqlite_commit.sh, which cuts the mount a off between the files `cut` and `heal`.

SQLite commits by removing its journal. A hook in its unlink() puts the outage before or after that.
"""
import contextlib
import ctypes
import os
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from locking import TIMEOUT_S, check, done, error_of, wait_for

NAMES = ("applied", "withdrawn")
UNLINK = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_char_p, use_errno=True)
SET_SYSTEM_CALL = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_char_p, UNLINK)
at_commit = threading.Barrier(len(NAMES) + 1, timeout=TIMEOUT_S)
is_cut = threading.Event()


class Vfs(ctypes.Structure):
    """sqlite3_vfs, up to xSetSystemCall."""

    _fields_ = (("numbers", ctypes.c_int * 3), ("pointers", ctypes.c_void_p * 16), ("set_call", SET_SYSTEM_CALL))


def await_outage():
    at_commit.wait()
    is_cut.wait()


@UNLINK
def unlink(path):
    if path.endswith(b"/a/withdrawn/db-journal") and not is_cut.is_set():
        await_outage()
    error = error_of(os.unlink, path)
    if path.endswith(b"/a/applied/db-journal") and not is_cut.is_set():
        await_outage()
    ctypes.set_errno(error)
    return -1 if error else 0


def execute(mount, name, statement):
    with contextlib.closing(sqlite3.connect(f"{mount}/{name}/db", isolation_level=None, timeout=TIMEOUT_S)) as db:
        try:
            return db.execute(statement).fetchall()
        except sqlite3.OperationalError as error:
            return str(error)


def ask_for(event):
    Path(event).touch()
    wait_for(lambda: not os.path.exists(event))


for name in NAMES:
    os.mkdir(f"b/{name}")
    execute("b", name, "create table t(x)")
library = ctypes.CDLL("libsqlite3.so.0")
library.sqlite3_vfs_find.restype = ctypes.POINTER(Vfs)
vfs = library.sqlite3_vfs_find(None)
assert not vfs.contents.set_call(vfs, b"unlink", unlink)

with ThreadPoolExecutor(len(NAMES)) as threads:
    commits = [threads.submit(execute, "a", name, "insert into t values ('a')") for name in NAMES]
    at_commit.wait()
    ask_for("cut")
    is_cut.set()
    check([execute("b", name, "insert into t values ('b')") for name in NAMES], [[], []], "the other mount commits")
    Path("b/withdrawn/db-journal").touch()
    ask_for("heal")
check((commits[0].result(), execute("b", "applied", "select * from t")), ([], [("a",), ("b",)]),
      "the commit that was applied succeeds")
check(os.path.exists("b/withdrawn/db-journal"), True, "the late removal spares the next holder's journal")
check((commits[1].result(), execute("b", "withdrawn", "select * from t")), ("disk I/O error", [("b",)]),
      "the commit that was not applied fails")
done()
