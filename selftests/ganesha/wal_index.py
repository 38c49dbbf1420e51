"""wal_index.py: the checks of wal_index.sh, in its directory. Speaks TAP."""

import os
import sqlite3
import subprocess

from nfs41 import DENIED, Client, hyper, opaque, status, words
from passthrough import check, done

LOCK, LOCKU = 12, 14
READ, WRITE = 1, 2
GUARD_BYTE = hyper(128) + hyper(1)


class Process:
    """A process of an NFS client, which locks the guard byte as SQLite does."""

    def __init__(self, client: Client) -> None:
        self.client, self.handle = client, client.lookup("db-shm")
        self.stateid = b""

    def lock(self, kind: int) -> None:
        if self.stateid:
            locker = words(0) + self.stateid + words(0)
        else:
            opened = self.client.open(self.handle, 3)
            locker = words(1, 0) + opened + words(0) + self.client.id + opaque(os.urandom(8))
        self.stateid = self.client.on(self.handle, words(LOCK, kind, 0) + GUARD_BYTE + locker).take(16)

    def initialize(self) -> None:
        self.lock(WRITE)
        self.lock(READ)

    def unlock(self) -> None:
        self.client.on(self.handle, words(LOCKU, READ, 0) + self.stateid + GUARD_BYTE)


def mount_reads() -> bool:
    return not subprocess.run(["sqlite3", "a/db", "select * from t"], capture_output=True, check=False).returncode


one, other = Client(20490), Client(20490)
db = sqlite3.connect("a/db", isolation_level=None)
db.executescript("pragma journal_mode=wal; create table t(a)")
check(status(Process(one).lock, READ), DENIED, "an NFS client cannot join a mount")
db.close()

open("a/db-shm", "w").close()
first, second = Process(one), Process(one)
check(status(first.initialize), 0, "it can be the first user")
check(status(second.lock, READ), 0, "its second process joins")
check(status(Process(other).lock, READ), DENIED, "another NFS client does not")
first.unlock()
third = Process(one)
check(status(third.lock, READ), 0, "a third process joins after the first has left")
check(mount_reads(), False, "SQLite on a mount gets an error")
second.unlock()
third.unlock()
successor = Process(other)
check(status(successor.initialize), 0, "the other client gets its turn")
check(status(Process(one).lock, READ), DENIED, "and keeps the first one out")
successor.unlock()
check(mount_reads(), True, "then the mount gets its turn")
done()
