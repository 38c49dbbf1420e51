# SPDX-License-Identifier: MIT
"""outages.py PROGRAM PARENT CONTROL: runs and checks one program of an outage test until CONTROL/stop exists."""
import contextlib
import fcntl
import itertools
import os
import re
import signal
import sqlite3
import subprocess
import sys
import tempfile
import time
from pathlib import Path

PROGRAM = sys.argv[1]
PARENT, CONTROL = (Path(arg).resolve() for arg in sys.argv[2:])


def rounds():
    for number in itertools.count(1):
        yield number
        (CONTROL / f"{PROGRAM}.next").write_text(str(number))
        (CONTROL / f"{PROGRAM}.next").rename(CONTROL / f"{PROGRAM}.round")
        if (CONTROL / "stop").exists():
            return


def run(*command):
    return subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE).stdout.strip()


def postgres():
    log = CONTROL / "postgres.log"
    os.environ.update(PGDATA="data", PGHOST="127.0.0.1", PGDATABASE="postgres")
    run("initdb", "--data-checksums", "--auth=trust", "--no-locale", "--no-sync")
    run("pg_ctl", "start", "--log", log, "--options", "-c unix_socket_directories= -c checkpoint_timeout=30")
    try:
        run("pgbench", "--initialize", "--quiet")
        for number in rounds():
            run("pgbench", "--no-vacuum", "--client=4", "--transactions=100")
            assert run("psql", "-Atc", "select count(*), sum(delta) = (select sum(abalance) from pgbench_accounts) "
                       "from pgbench_history") == f"{400 * number}|t"
        run("pg_amcheck", "--install-missing")
    finally:
        run("pg_ctl", "stop", "--timeout=300")
    run("pg_checksums", "--check")
    assert not re.findall("(?:PANIC|ERROR).*", log.read_text()), log.read_text()


def sqlite():
    databases = []
    for pragma in "journal_mode=delete", "journal_mode=wal", "locking_mode=exclusive":
        databases.append(sqlite3.connect(pragma))
        databases[-1].executescript(f"pragma {pragma}; create table t(x primary key)")
    for number in rounds():
        for db in databases:
            with db:
                db.execute("insert into t values (randomblob(3000))")
                time.sleep(0.02)
            assert db.execute("select count(*) from t").fetchone() == (number,)
    for db in databases:
        assert db.execute("pragma integrity_check").fetchone() == ("ok",)


def git():
    run("git", "init", "--quiet")
    for branch in "01":
        run("git", "checkout", "--quiet", "-b", branch)
        for number in range(100):
            Path(f"file{number}").write_text(branch * 100 * number)
        run("git", "add", ".")
        run("git", "-c", "user.name=test", "-c", "user.email=test@claudefs.invalid", "commit", "-qm", branch)
    for number in rounds():
        run("git", "checkout", "--quiet", str(number % 2))
        assert not run("git", "status", "--porcelain")
        assert Path("file99").read_text() == str(number % 2) * 9900
    run("git", "fsck", "--strict")


def make():
    parts = [f"part{number}" for number in range(6)]
    Path("Makefile").write_text("main: main.o " + " ".join(f"{part}.o" for part in parts))
    Path("main.c").write_text(f"#include <stdio.h>\nextern int {', '.join(parts)};\n"
                              f'int main(void) {{ printf("%d", {" + ".join(parts)}); }}\n')
    for number in rounds():
        for part in parts:
            Path(f"{part}.c").write_text(f"int {part} = {number};\n")
        run("make", "-j4")
        assert run("./main") == str(number * len(parts))
        with open("history", "a") as history:
            history.write("built" * 2000 + "\n")


def checkpoints():
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0.05, 0.05)
    with open("lock", "wb", buffering=0) as lock, tempfile.TemporaryFile(dir=".") as scratch:
        fcntl.flock(lock, fcntl.LOCK_EX)
        for number in rounds():
            state = os.urandom(300_000)
            os.pwrite(scratch.fileno(), state, 0)
            os.mkdir("new")
            with open("new/state", "xb") as file:
                file.write(state)
                file.flush()
                os.fsync(file)
            os.rename("new/state", "state")
            os.rmdir("new")
            lock.write(b".")
            time.sleep(0.1)
            assert Path("state").read_bytes() == os.pread(scratch.fileno(), len(state), 0) == state
            assert os.stat("lock").st_size == number
    signal.setitimer(signal.ITIMER_REAL, 0)


def read_checkpoint():
    state = (PARENT / "checkpoints/state").read_bytes()
    assert len(state) == 300_000, len(state)


def read_object_files():
    """The assembler removes a file and creates it anew, so only the absence of errors can be checked."""
    for path in (PARENT / "make").glob("*.o"):
        with contextlib.suppress(FileNotFoundError):
            path.read_bytes()


def read_database():
    data = PARENT / "postgres/data"
    assert len((data / "global/pg_control").read_bytes()) == 8192
    for path in (data / "pg_wal").glob("0*"):
        with contextlib.suppress(FileNotFoundError), open(path, "rb") as segment:
            assert len(segment.read(8192)) == 8192


def follower():
    """Reads the other programs' files from a second mount. It never sees less than they have finished."""
    for _ in rounds():
        finished = int((CONTROL / "checkpoints.round").read_text())
        assert len((PARENT / "checkpoints/lock").read_bytes()) >= finished
        read_checkpoint()
        read_object_files()
        read_database()
        finished = int((CONTROL / "make.round").read_text())
        lines = (PARENT / "make/history").read_text().split()
        assert len(lines) >= finished and set(lines[:finished]) == {"built" * 2000}, (len(lines), finished)
        time.sleep(0.5)


signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
(PARENT / PROGRAM).mkdir()
os.chdir(PARENT / PROGRAM)
globals()[PROGRAM]()
