"""homes.py HOMES SNAPSHOTS: fills admin/home, and times a round of its schedule and an expiry.

Each home gets a changed file between two snapshots. Prints lines of a key and microseconds.
"""

import json
import multiprocessing
import os
import subprocess
import sys
import time
from collections.abc import Callable
from multiprocessing.connection import Connection

IDLE_SECONDS = 5
POLL_SECONDS = 0.05


def probe(pipe: Connection) -> None:
    """Another client creates and removes a file every 2 ms, and sends its p99 when asked."""
    os.nice(-15)
    latencies = []
    while not pipe.poll(0.002) or not latencies:
        for request in os.mknod, os.unlink:
            start = time.monotonic()
            request("other/probe/file")
            latencies.append(time.monotonic() - start)
    pipe.send(sorted(latencies)[len(latencies) * 99 // 100])


def measure(name: str, work: Callable[[], object]) -> None:
    ours, theirs = multiprocessing.Pipe()
    prober = multiprocessing.Process(target=probe, args=(theirs,))
    prober.start()
    start = time.monotonic()
    work()
    print(name, round((time.monotonic() - start) * 1e6))
    ours.send(None)
    print(f"{name}_p99", round(ours.recv() * 1e6))
    prober.join()


def schedule(keep: int) -> None:
    subprocess.run(["claudefs", "snapshot", "schedule", "admin/home", "--every", "1d", "--keep", str(keep)], check=True)


def await_count(home: int, count: int) -> None:
    """Covers go through the homes in order."""
    while len(os.listdir(f"admin/home/{home}/.snap")) != count:
        time.sleep(POLL_SECONDS)


def is_freeing() -> bool:
    report = subprocess.run(["claudefs", "health", "--json", "127.0.0.1:9510"], capture_output=True, check=False)
    return bool(json.loads(report.stdout)["volumes"]["snapshots_deleting"])


def main(homes: int, snapshots: int) -> None:
    def change_all() -> None:
        for home in range(homes):
            os.utime(f"admin/home/{home}/file")

    def run_round() -> None:
        schedule(snapshots)
        await_count(homes - 1, snapshots + 1)

    def expire() -> None:
        os.rmdir("admin/home/.snap/0")
        await_count(homes - 1, snapshots)
        while is_freeing():
            time.sleep(4 * POLL_SECONDS)

    for home in range(len(os.listdir("admin/home")), homes):
        os.mkdir(f"admin/home/{home}")
        os.mknod(f"admin/home/{home}/file")
    for day in range(snapshots):
        os.mkdir(f"admin/home/.snap/{day}")
        change_all()
    os.sync()
    measure("idle", lambda: time.sleep(IDLE_SECONDS))
    measure("round", run_round)
    schedule(0)
    measure("expiry", expire)


main(int(sys.argv[1]), int(sys.argv[2]))
