# SPDX-License-Identifier: MIT
"""users.py VOLUME...: each mount's path of one volume gets a user, who works in a home until SIGTERM.

A user replaces files by rename, logs each step, never calls fsync, and reads a neighbour's log.
Meanwhile snapshots are taken. Each must show every home as it was at one moment during the call.
"""
import itertools
import multiprocessing
import os
import pathlib
import random
import signal
import sys
import time

FIRST_UID = 2000
SLOTS = 4
SIZES = [100, 5000, 70_000]
STEPS_PER_S = 10  # of all users together
SNAPSHOT_PAUSE_S = 10
SNAPSHOTS = 3


def content(user, step):
    return random.Random(f"{user}-{step}").randbytes(SIZES[step % len(SIZES)])


def log_of(steps):
    return b"".join(b"%07d\n" % step for step in range(steps))


def logged_steps(home):
    log = (home / "log").read_bytes()
    steps = log.count(b"\n")
    assert log == log_of(steps), f"{home}/log is damaged"
    return steps


def work(volume, user, done, stop):
    os.setgroups([])
    os.setgid(FIRST_UID + user)
    os.setuid(FIRST_UID + user)
    home, rng = volume / str(user), random.Random(user)
    with (home / "log").open("ab", buffering=0) as log:
        while not stop.value:
            step = done[user]
            (home / "new").write_bytes(content(user, step))
            (home / "new").rename(home / f"slot{step % SLOTS}")
            log.write(b"%07d\n" % step)
            done[user] = step + 1
            neighbour = (user + 1) % len(done)
            least = done[neighbour]
            assert logged_steps(volume / str(neighbour)) >= least, f"{volume}: an old log"
            time.sleep(rng.uniform(0, 2 * len(done) / STEPS_PER_S))


def check_home(home, user, least, most):
    """The next step may have written part of `new`, or have renamed it."""
    steps = logged_steps(home)
    assert least <= steps <= most, f"{home} has {steps} steps, not {least} to {most}"
    found = {path.name: path.read_bytes() for path in home.iterdir() if path.name != "log"}
    before = {f"slot{n % SLOTS}": content(user, n) for n in range(max(steps - SLOTS, 0), steps)}
    following = content(user, steps)
    if found != {**before, f"slot{steps % SLOTS}": following}:
        assert following.startswith(found.pop("new", b"")) and found == before, f"{home} is torn"


def check_tree(tree, least, most):
    for user, (first, last) in enumerate(zip(least, most)):
        check_home(tree / str(user), user, first, last + 1)


def take_snapshots(volumes, done, stop, workers):
    kept = {}
    for number in itertools.count():
        time.sleep(SNAPSHOT_PAUSE_S)
        assert stop.value or all(worker.is_alive() for worker in workers), "a user has failed"
        if stop.value:
            return
        name, least = f".snap/s{number}", list(done)
        (random.choice(volumes) / name).mkdir()
        kept[name] = (least, list(done))
        check_tree(volumes[0] / name, *kept[name])
        if len(kept) > SNAPSHOTS:
            oldest = next(iter(kept))
            check_tree(volumes[-1] / oldest, *kept.pop(oldest))
            (volumes[-1] / oldest).rmdir()
        print("round", number, "steps", sum(done), "fewest", min(done), flush=True)


def main(*paths):
    volumes = [pathlib.Path(path) for path in paths]
    done, stop = multiprocessing.RawArray("q", len(volumes)), multiprocessing.RawValue("b")
    signal.signal(signal.SIGTERM, lambda *_: setattr(stop, "value", 1))
    for user in range(len(volumes)):
        home = volumes[0] / str(user)
        home.mkdir()
        (home / "log").touch()
        for path in (home, home / "log"):
            os.chown(path, FIRST_UID + user, FIRST_UID + user)
    context = multiprocessing.get_context("fork")
    workers = [context.Process(target=work, args=(volume, user, done, stop))
               for user, volume in enumerate(volumes)]
    for worker in workers:
        worker.start()
    try:
        take_snapshots(volumes, done, stop, workers)
    finally:
        stop.value = 1
        for worker in workers:
            worker.join()
    assert not any(worker.exitcode for worker in workers) and min(done) > 0
    check_tree(volumes[0], done, done)


if __name__ == "__main__":
    main(*sys.argv[1:])
