"""stopped_writer.py PID ADDRESS SECONDS: the checks of stopped_writer.sh. Speaks TAP.

Mount a, whose client is PID, writes. Mount b uses the files. SECONDS detects a hang.
"""

import errno
import json
import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

WRITER, ADDRESS, HANG_S = int(sys.argv[1]), sys.argv[2], int(sys.argv[3])
DATA = os.urandom(10000)
NAMES = ("stat", "read", "create", "truncate", "splice", "retry", "move", "cached", "append")
pool = ThreadPoolExecutor(16)
count = 0


def check(got, wanted, what):
    global count
    count += 1
    print(f"{'ok' if got == wanted else 'not ok'} {count} - {what}", flush=True)
    if got != wanted:
        print(f"# got {got!r:.200}, wanted {wanted!r:.200}")


def wait_for(condition):
    deadline = time.monotonic() + HANG_S
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def questions():
    status = subprocess.check_output(["claudefs", "status", "--json", ADDRESS])
    return json.loads(status)["shard"]["asks_sent"]


def writer_is_stopped():
    tasks = Path(f"/proc/{WRITER}/task").glob("*/stat")
    return all(task.read_text().rpartition(") ")[2][0] == "T" for task in tasks)


def start_waiting(call, *args):
    before = questions()
    future = pool.submit(call, *args)
    wait_for(lambda: questions() > before)
    return future


def proceeds(what, call, *args):
    future = pool.submit(call, *args)
    wait([future], HANG_S)
    check(future.done() and future.exception(), None, what)


def look_up(path):
    os.close(os.open(path, os.O_PATH))


def kernel_size(fd):
    command = ["stat", "--cached=always", "--format=%s", "-"]
    return int(subprocess.check_output(command, stdin=fd))


def read(path, flags):
    fd = os.open(path, flags)
    data = os.read(fd, 2 * len(DATA))
    os.close(fd)
    return data


def splice(path):
    """Unlike read(2), this trusts the size that the kernel has after the open."""
    fd, copy = os.open(path, os.O_RDONLY), os.memfd_create("copy")
    os.sendfile(copy, fd, 0, 2 * len(DATA))
    os.close(fd)
    return os.pread(copy, 2 * len(DATA), 0)


def look_up_after_estale(removed, path):
    """The client keeps the file for a caller that may be repeating its open."""
    try:
        os.open(f"/proc/self/fd/{removed}", os.O_RDONLY)
    except OSError as error:
        if error.errno != errno.ESTALE:
            raise
    else:
        raise AssertionError("the removed file was opened")
    look_up(path)


for directory in ("logs", "links", "archive", "other"):
    os.mkdir(f"c/{directory}")
Path("c/other/file").touch()
os.mknod("c/other/removed")
removed = os.open("b/other/removed", os.O_PATH)
os.unlink("c/other/removed")
written = {name: os.open(f"a/logs/{name}", os.O_WRONLY | os.O_CREAT) for name in NAMES}
for name in ("splice", "cached", "append"):
    os.link(f"a/logs/{name}", f"a/links/{name}")
opened = {
    "cached": os.open("b/logs/cached", os.O_RDONLY),
    "append": os.open("b/logs/append", os.O_WRONLY | os.O_APPEND),
}
for fd in written.values():
    os.write(fd, DATA)
# A child of this process would close these files, and wait for the stopped client.
holder = subprocess.Popen(["cat"], stdin=subprocess.PIPE, pass_fds=written.values())
for fd in written.values():
    os.close(fd)
for name, fd in opened.items():
    os.fstat(fd)
    look_up(f"b/links/{name}")
    check(kernel_size(fd), len(DATA), f"a lookup does not shrink an open file ({name})")
    os.listdir("b/logs")
    check(kernel_size(fd), len(DATA), "... nor does a listing")
check(os.lseek(opened["cached"], 0, os.SEEK_END), len(DATA), "SEEK_END finds the end")
os.write(opened["append"], b"more")
check(Path("a/logs/append").read_bytes(), DATA + b"more", "and so does an append")

os.kill(WRITER, signal.SIGSTOP)
try:
    wait_for(writer_is_stopped)
    waiting = {
        "stat": (start_waiting(lambda: os.stat("b/logs/stat").st_size), len(DATA)),
        "read": (start_waiting(read, "b/logs/read", os.O_RDONLY), DATA),
        "O_CREAT": (start_waiting(read, "b/logs/create", os.O_RDWR | os.O_CREAT), DATA),
        "O_TRUNC": (start_waiting(read, "b/logs/truncate", os.O_RDWR | os.O_TRUNC), b""),
        "sendfile": (start_waiting(splice, "b/logs/splice"), DATA),
    }
    # The kernel will discard the reply to the GETATTR that waits.
    proceeds("a lookup does not wait for the writer", look_up, "b/links/splice")
    proceeds("... also after ESTALE", look_up_after_estale, removed, "b/logs/retry")
    proceeds("a file is created beside those that are awaited", Path("b/logs/new").touch)
    proceeds("their directory is listed", os.listdir, "b/logs")
    proceeds("a file of the writer is moved", os.rename, "b/logs/move", "b/archive/move")
    proceeds("another rename proceeds", os.rename, "b/other/file", "b/archive/file")
    check([name for name, (call, _) in waiting.items() if call.done()], [], "the others still wait")
finally:
    os.kill(WRITER, signal.SIGCONT)
for name, (call, wanted) in waiting.items():
    check(call.result(), wanted, f"the call with {name} then has the right result")
check(Path("b/archive/move").read_bytes(), DATA, "the moved file has its data")
holder.communicate()
print(f"1..{count}")
