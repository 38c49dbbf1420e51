"""Helpers for the passthrough cases: TAP output and the counters of a mount."""
import errno
import json
import os
import subprocess
import time

T_DIR = os.environ["T_DIR"]
KIB, MIB = 1 << 10, 1 << 20
_count = 0


def check(got, wanted, what):
    global _count
    _count += 1
    print(f"{'ok' if got == wanted else 'not ok'} {_count} - {what}", flush=True)
    if got != wanted:
        print(f"# got:    {got!r:.300}\n# wanted: {wanted!r:.300}", flush=True)


def done():
    print(f"1..{_count}")


def status(mount):
    return json.loads(subprocess.check_output(["claudefs", "status", "--json", f"{T_DIR}/{mount}"]))


def data_requests(mount):
    """READ and WRITE requests that have reached the client."""
    fuse = status(mount)["fuse"]
    return fuse.get("read", 0) + fuse.get("write", 0)


def counter(mount, path):
    group, name = path.split(".")
    return status(mount)[group][name]


def eventually(condition):
    """The timeout only detects a hang."""
    deadline = time.monotonic() + 30 * int(os.environ.get("T_SLOW", 1))
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.02)
    return True


def released(mount):
    """RELEASE is asynchronous: waits until the mount has no backing file."""
    return eventually(lambda: counter(mount, "data.backing_files") == 0)


def read(path):
    with open(path, "rb") as f:
        return f.read()


def write(path, data):
    with open(path, "wb") as f:
        f.write(data)


def patch(path, off, data):
    fd = os.open(path, os.O_WRONLY)
    os.pwrite(fd, data, off)
    os.close(fd)


def create(path):
    return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)


def error_of(call, *args):
    try:
        call(*args)
    except OSError as e:
        return errno.errorcode[e.errno]
    return None
