"""Each program runs with the built-in open() on a mount, and with ours. Status, output and file must agree.

The server's lease is longer than any timeout here, so a dead process that kept its lease is a hang.
"""

import os
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

from support import HANG_S, SERVERS

PRELUDE = """
import atexit, bz2, gc, io, multiprocessing, os, signal, sys, threading, time
signal.signal(signal.SIGINT, signal.default_int_handler)
where, path = sys.argv[1:]
if where != "mount":
    import claudefs
    open = claudefs.ClaudeFileSystem(where).open
def lines(file, label, count=100):
    for n in range(count):
        file.write(f"{label}{n}\\n" if isinstance(file, io.TextIOBase) else f"{label}{n}\\n".encode())
def in_child(work, end=os._exit):
    if not os.fork():
        work()
        end(0)
    os.wait()
"""
FLUSHED = "f = open(path, MODE); lines(f, 'a'); f.flush(); "
UNFLUSHED = "f = open(path, MODE); lines(f, 'a'); "
PROGRAMS = {
    "return": UNFLUSHED,
    "exit": UNFLUSHED + "sys.exit(3)",
    "exception": UNFLUSHED + "raise KeyError",
    "ctrl_c": UNFLUSHED + "signal.raise_signal(signal.SIGINT)",
    "exit_in_handler": UNFLUSHED + "signal.signal(15, lambda *_: sys.exit(4)); signal.raise_signal(15)",
    "_exit": FLUSHED + "os._exit(5)",
    "sigterm": FLUSHED + "signal.raise_signal(signal.SIGTERM)",
    "sigkill": FLUSHED + "signal.raise_signal(signal.SIGKILL)",
    "exec": FLUSHED + "os.execvp('true', ['true'])",
    "closed_then_killed": UNFLUSHED + "f.close(); signal.raise_signal(signal.SIGKILL)",
    "atexit": UNFLUSHED + "atexit.register(lines, f, 'b')",
    "after_the_disconnect": UNFLUSHED
    + "import multiprocessing.util as u; u.Finalize(None, lines, (f, 'b'), exitpriority=-9999)",
    "dropped": "lines(open(path, MODE), 'a'); os._exit(0)",
    "dropped_before_the_call": "open(path, MODE).write(b'a' if 'b' in MODE else 'a'); os._exit(0)",
    "cycle": UNFLUSHED + "ring = [f]; ring.append(ring); f.flush(); del f, ring; gc.collect(); os._exit(0)",
    "fork_takes_turns": FLUSHED + "in_child(lambda: (lines(f, 'b'), f.flush())); lines(f, 'c'); f.close()",
    "fork_child_closes": FLUSHED + "in_child(f.close); lines(f, 'c')",
    "fork_child_exits": UNFLUSHED + "in_child(int, sys.exit); lines(f, 'c')",
    "fork_child_dies": UNFLUSHED + "in_child(int); lines(f, 'c')",
    "fork_parent_leaves": FLUSHED + "os.fork() and os._exit(0); lines(f, 'b')",
    "multiprocessing": UNFLUSHED
    + "p = multiprocessing.get_context('fork').Process(target=int); p.start(); p.join(); lines(f, 'c')",
    "thread_outlives_main": UNFLUSHED + "threading.Timer(0.2, lines, (f, 'b')).start()",
    "daemon_reads": FLUSHED
    + """
def read():
    while True:
        with open(path, "rb") as file:
            file.read()
threading.Thread(target=read, daemon=True).start()
lines(f, "b")
f.flush()
time.sleep(0.2)
""",
    "handler_writes_another_file": """
def save(*_):
    with open(path, MODE) as file:
        lines(file, "saved")
    os._exit(6)
signal.signal(signal.SIGALRM, save)
open(path + "2", "wb").close()
signal.setitimer(signal.ITIMER_REAL, 0.1)
while True:
    with open(path + "2", "rb") as busy:
        busy.read()
""",
}
BINARY_PROGRAMS = {
    "threads": """
with open(path, "wb") as f:
    threads = [threading.Thread(target=lambda: [f.write(b"12345\\n") for _ in range(99999)]) for _ in range(4)]
    [thread.start() for thread in threads], [thread.join() for thread in threads]
""",
    "forks_write_at_once": """
f = open(path, "wb")
for _ in range(3):
    if not os.fork():
        for _ in range(50):
            f.write(b"12345\\n"), f.flush()
        os._exit(0)
[os.wait() for _ in range(3)]
""",
    "handlers_raise_during_flushes": """
armed = False
def interrupt(*_):
    global armed
    if armed:
        armed = False
        raise KeyError
signal.signal(signal.SIGALRM, interrupt)
with open(path, MODE) as f:
    for n in range(400):
        f.write(b"%d\\n" % n)
        try:
            armed = True
            signal.setitimer(signal.ITIMER_REAL, (n + 1) * 1e-6)
            f.flush()
            armed = False
        except KeyError:
            pass
    signal.setitimer(signal.ITIMER_REAL, 0)
""",
    "finalizers_stay_in_this_thread": """
class Garbage:
    def __del__(self):
        threads.add(threading.get_ident())
threads = set()
gc.set_threshold(5)
with open(path, "wb") as f:
    for _ in range(20):
        garbage = Garbage()
        garbage.ring = garbage
        del garbage
        f.write(bytes(1 << 20)), f.flush()
print(len(threads))
""",
}
CASES = {f"{name}-{mode}": (code, mode) for name, code in PROGRAMS.items() for mode in ("w", "wb")}
CASES |= {name: (code, "wb") for name, code in BINARY_PROGRAMS.items()}
CASES["handlers_raise_during_appends"] = BINARY_PROGRAMS["handlers_raise_during_flushes"], "ab"


def run(code, mode, where, path):
    program = f"{PRELUDE}MODE = {mode!r}\n{textwrap.dedent(code)}"
    command = [sys.executable, "-W", "ignore", "-c", program, where, path]
    done = subprocess.run(command, capture_output=True, text=True, timeout=HANG_S, check=False)
    return done.returncode, done.stdout, done.stderr.splitlines()[-1:]


@pytest.mark.parametrize("name", CASES)
def test_same_as_on_a_mount(top, name):
    directory = Path(os.environ["T_DIR"], "m", top[1:])
    assert run(*CASES[name], SERVERS, f"{top}/ours") == run(*CASES[name], "mount", directory / "model")
    model = (directory / "model").read_bytes()
    assert model
    assert (directory / "ours").read_bytes() == model


@pytest.mark.parametrize("end", ["del ring; gc.collect(); os._exit(0)", "sys.exit()"])
@pytest.mark.parametrize(
    "stream",
    ["io.TextIOWrapper(open(path, 'wb'))", "bz2.open(open(path, 'wb'), 'wb')", "open(path, 'w', compression='gzip')"],
)
def test_collected_wrappers_lose_nothing(fs, top, stream, end):
    """The built-in file can lose this data, if the collector closes it before its wrapper."""
    code = f"ring = [{stream}]; lines(ring[0], 'a'); ring.append(ring); {end}"
    assert run(code, "", SERVERS, f"{top}/f") == (0, "", [])
    with fs.open(f"{top}/f", compression=next((name for name in ("gzip", "bz2") if name in stream), None)) as file:
        assert len(file.readlines()) == 100
