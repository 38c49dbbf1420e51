"""cut.py MOUNT MOUNT COUNT: takes snapshots and clones under programs that never call fsync.

Prints how many of the copies fail each program's own check.
"""

import contextlib
import hashlib
import itertools
import multiprocessing
import os
import shutil
import sqlite3
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ACCOUNTS = 200
GIT = ["git", "-c", "user.name=a", "-c", "user.email=a@b", "-c", "gc.auto=0"]


def commit(jobs, side):
    """Starts a new repository now and then, so that a check takes constant time."""
    current, link = jobs[side] / f"git{side}", jobs[side] / f"link{side}"
    for number in itertools.count():
        repo = jobs[side] / f"git{side}-{number}"
        subprocess.run([*GIT, "init", "-q", "--template=", repo], check=True)
        link.symlink_to(repo.name)
        link.rename(current)
        if number:
            shutil.rmtree(jobs[side] / f"git{side}-{number - 1}")
        for turn in range(8):
            (repo / f"file{turn % 3}").write_bytes(os.urandom(6000))
            for command in ["add", "."], ["commit", "-qm", str(turn)]:
                subprocess.run([*GIT, "-c", "core.fsync=none", "-C", repo, *command], check=True)
            yield


def check_commit(copy, side):
    command = [*GIT, "-C", copy / f"git{side}", "fsck"]
    return subprocess.run(command, check=False, capture_output=True).returncode == 0


def transfer(jobs, side):
    db = sqlite3.connect(jobs[side] / f"bank{side}.db")
    db.execute("pragma synchronous = off")
    db.execute("create table account (id integer primary key, balance, padding)")
    db.executemany("insert into account values (?, 0, zeroblob(900))", zip(range(ACCOUNTS)))
    for turn in itertools.count():
        for account, amount in (turn * 7, turn), (turn * 13 + 50, -turn):
            db.execute(
                "update account set balance = balance + ? where id = ?",
                (amount, account % ACCOUNTS),
            )
        db.commit()
        yield


def check_transfer(copy, side):
    with tempfile.TemporaryDirectory(dir=".") as writable:  # recovery rolls the journal back
        for file in copy.glob(f"bank{side}.db*"):
            shutil.copy(file, writable)
        with contextlib.closing(sqlite3.connect(f"{writable}/bank{side}.db")) as db:
            sound = db.execute("pragma integrity_check").fetchall() == [("ok",)]
            total = db.execute("select count(*), sum(balance) from account").fetchone()
    return sound and total == (ACCOUNTS, 0)


def checkpoint(jobs, side):
    """Uses a new name each time, because a rename over a file stores the data anyway."""
    directory = jobs[side] / f"checkpoints{side}"
    directory.mkdir()
    for turn in itertools.count():
        state = os.urandom(50000)
        (directory / "new").write_bytes(hashlib.sha1(state).digest() + state)
        (directory / "new").rename(directory / f"state{turn}")
        (directory / f"state{turn - 1}").unlink(missing_ok=True)
        yield


def check_checkpoint(copy, side):
    states = [file.read_bytes() for file in copy.glob(f"checkpoints{side}/state*")]
    return states and all(hashlib.sha1(state[20:]).digest() == state[:20] for state in states)


def count(jobs, side):
    """Writes each number through one mount, and then through the other."""
    order = jobs[side] / f"first{side}", jobs[1 - side] / f"second{side}"
    files = [os.open(path, os.O_RDWR | os.O_CREAT) for path in order]
    for turn in itertools.count():
        for file in files:
            os.pwrite(file, b"%09d" % turn, 0)
        yield


def check_count(copy, side):
    first, second = (int((copy / f"{name}{side}").read_text()) for name in ("first", "second"))
    return first - second in (0, 1)


PROGRAMS = {  # with the seconds between two turns
    "git": (commit, check_commit, 0.1),
    "sqlite": (transfer, check_transfer, 0.02),
    "checkpoint": (checkpoint, check_checkpoint, 0.02),
    "order": (count, check_count, 0.005),
}


def run(turns, pause, started, stop):
    try:
        next(turns)
    finally:
        started.release()
    while not stop.wait(pause):
        next(turns)


def passes(check, copy, side):
    try:
        return check(copy, side)
    except (OSError, ValueError, sqlite3.Error) as error:
        print(copy, error, file=sys.stderr)
        return False


def take_copy(job, number):
    if number % 10 != 3:
        (job / ".snap" / str(number)).mkdir()
        return job / ".snap" / str(number)
    clone = job.with_name(f"{job.name}-clone{number}")
    subprocess.run(["claudefs", "clone", job, clone], check=True)
    return clone


def main():
    jobs = [Path(mount, f"job-{sys.argv[1]}") for mount in sys.argv[1:3]]
    jobs[0].mkdir()
    context = multiprocessing.get_context("fork")
    started, stop = context.Semaphore(0), context.Event()
    workers = [
        context.Process(target=run, args=(program(jobs, side), pause, started, stop), daemon=True)
        for program, _, pause in PROGRAMS.values()
        for side in (0, 1)
    ]
    for worker in workers:
        worker.start()
    for _ in workers:
        started.acquire()
    copies = []
    for number in range(int(sys.argv[3])):
        time.sleep(0.03)
        copies.append(take_copy(jobs[number % 2], number))
    stop.set()
    for worker in workers:
        worker.join()
    for name, (_, check, _) in PROGRAMS.items():
        print(name, sum(not (passes(check, copy, 0) and passes(check, copy, 1)) for copy in copies))
    print("failed programs", sum(worker.exitcode != 0 for worker in workers))


main()
