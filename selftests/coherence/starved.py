"""starved.py MOUNT OTHER_MOUNT CLIENT_PID WHEN SECONDS SCENARIO...: prints TAP.

Each scenario has a job that gets a reply from MOUNT, but no CPU to apply it. The order is forced:
the client is stopped until all jobs wait for their replies, and a real-time process then takes
their CPU for SECONDS. OTHER_MOUNT makes a change, which MOUNT must then show. WHEN is:

  during   The jobs' files change while the jobs starve.
  after    They change afterwards, when only the timeouts that started late still run.
  beside   Other files change, and that must not wait for the jobs.
"""

import contextlib
import os
import signal
import stat
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

MOUNT, OTHER = Path(sys.argv[1]), Path(sys.argv[2])
CLIENT, WHEN, SECONDS = int(sys.argv[3]), sys.argv[4], float(sys.argv[5])
CPU = max(os.sched_getaffinity(0))
RECORD = b"." * (3 << 19)  # FUSE splits it


def describe(path):
    """Like a user's stat and tail, which the kernel's caches may answer."""
    try:
        attr = path.stat()
        tail = path.read_text()[-6:] if stat.S_ISREG(attr.st_mode) else None
    except FileNotFoundError:
        return "absent"
    return oct(attr.st_mode), attr.st_uid, attr.st_size, tail


# Each of these prepares a job, and returns its call.
def look_up(folder):
    return lambda: os.access("f", os.F_OK, dir_fd=folder)


def look_up_absent(folder):
    return lambda: os.access("new", os.F_OK, dir_fd=folder)


def list_entries(folder):
    return lambda: os.listdir(folder)


def revalidate(folder):
    """An exclusive creation makes the kernel ask again about an entry that it has."""
    os.stat("sub", dir_fd=folder)
    return lambda: os.mkdir("sub", dir_fd=folder)


def append_in_pieces(folder):
    fd = os.open("f", os.O_WRONLY | os.O_APPEND, dir_fd=folder)
    os.write(fd, RECORD)
    os.fstat(fd)  # or the next call would start with GETATTR
    return lambda: os.write(fd, RECORD)


def append(path):
    with path.open("a") as file:
        file.write("result")


# The job, the entry that changes, and the change
SCENARIOS = {
    "size": (look_up, "f", append),
    "mode": (look_up, "f", lambda path: path.chmod(0o600)),
    "owner": (look_up, "f", lambda path: os.chown(path, 1001, 1001)),
    "removal": (look_up, "f", Path.unlink),
    "absence": (look_up_absent, "new", append),
    "listing": (list_entries, "f", append),
    "revalidation": (revalidate, "sub", lambda path: path.rename(path.with_name("moved"))),
    "append": (append_in_pieces, "f", append),
}


def take_cpu(priority):
    os.sched_setaffinity(0, {CPU})
    os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(priority))


def start_job(name):
    """Returns the ID of a process that has stopped itself before its call."""
    folder = os.open(MOUNT / name, os.O_RDONLY)
    os.stat(".", dir_fd=folder)
    call = SCENARIOS[name][0](folder)
    pid = os.fork()
    if not pid:
        take_cpu(1)
        os.kill(os.getpid(), signal.SIGSTOP)
        with contextlib.suppress(FileExistsError):
            call()
        os._exit(0)
    os.waitpid(pid, os.WUNTRACED)
    return pid


def state(task):
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return Path(f"/proc/{task}/stat").read_text().rpartition(")")[2].split()[0]
    return "X"


def await_state(tasks, wanted):
    while any(state(task) not in wanted for task in tasks):
        time.sleep(0.002)


def start_hog():
    reader, writer = os.pipe()
    pid = os.fork()
    if not pid:
        take_cpu(2)
        os.write(writer, b".")
        end = time.monotonic() + SECONDS
        while time.monotonic() < end:
            pass
        os._exit(0)
    os.read(reader, 1)
    return pid


def starve(jobs):
    """Returns the ID of the real-time process, once the jobs have their replies."""
    os.kill(CLIENT, signal.SIGSTOP)
    await_state([f"{CLIENT}/task/{tid}" for tid in os.listdir(f"/proc/{CLIENT}/task")], "TX")
    for pid in jobs:
        os.kill(pid, signal.SIGCONT)
    await_state(jobs, "SDZ")
    hog = start_hog()
    os.kill(CLIENT, signal.SIGCONT)
    await_state(jobs, "RZ")
    return hog


def reap(pids):
    for pid in pids:
        os.waitpid(pid, 0)


def main():
    entries = {
        name: Path(name, "other" if WHEN == "beside" else SCENARIOS[name][1])
        for name in sys.argv[6:]
    }
    os.sched_setaffinity(0, os.sched_getaffinity(0) - {CPU})
    if WHEN == "beside":
        for entry in entries.values():
            describe(MOUNT / entry)
    jobs = [start_job(name) for name in entries]
    hog = starve(jobs)
    if WHEN == "after":
        reap([hog, *jobs])
    with ThreadPoolExecutor(len(entries)) as pool:
        changes = [pool.submit(SCENARIOS[name][2], OTHER / entries[name]) for name in entries]
        wait(changes)
    waited = WHEN == "beside" and state(hog) != "R"
    if WHEN == "beside":
        os.kill(hog, signal.SIGKILL)
    if WHEN != "after":
        reap([hog, *jobs])
    print(f"1..{len(entries)}")
    for number, (name, change) in enumerate(zip(entries, changes, strict=True), 1):
        change.result()
        seen, current = describe(MOUNT / entries[name]), describe(OTHER / entries[name])
        whole = SCENARIOS[name][2] is not append or current[-1] == "result"
        right = seen == current and whole and not waited
        print(f"{'ok' if right else 'not ok'} {number} - {WHEN}, {name}: {seen}")


main()
