"""Ctrl-C and timeouts while the server is stopped, and clients that are stopped or killed."""

import contextlib
import errno
import os
import select
import signal
from pathlib import Path

import pytest

from claudefs import ClaudeFileSystem
from claudefs._connection import Settings
from support import HANG_S, MIB, SERVERS, content, finish, has_session, raises_errno, wait_for


@contextlib.contextmanager
def stopped(pid=None):
    pid = pid or int(Path(os.environ["T_DIR"], "server.pid").read_text())
    os.kill(pid, signal.SIGSTOP)
    try:
        wait_for(lambda: "stopped" in Path(f"/proc/{pid}/status").read_text())
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


@pytest.mark.parametrize(
    "call",
    [
        "fs.exists('d/x')",
        "fs.cat(['f'])",
        "reader.read()",
        "with writer: writer.fsync()",
        "fs.open('d/x', 'wb')",
        "claudefs.ClaudeFileSystem(fs.settings.servers).ls('/')",
    ],
)
def test_ctrl_c_cancels_a_call(fs, top, start, call):
    """The signal comes from a Python thread, which runs only if the call has released the GIL."""
    fs.pipe({f"{top}/f": content(8 * MIB), f"{top}/d/x": b""})
    child = start(f"""
        import threading
        reader, writer = fs.open("f"), fs.open("new", "wb")
        writer.write(b"dirty")
        ready()
        threading.Timer(0.5, os.kill, [os.getpid(), signal.SIGINT]).start()
        try:
            {call}
        except KeyboardInterrupt:
            ready()
        print(len(fs.cat("f")))
    """)
    with stopped():
        print(file=child.stdin, flush=True)
        assert select.select([child.stdout], [], [], HANG_S)[0]
        assert child.stdout.readline() == "ready\n"
    assert finish(child) == str(8 * MIB)


def test_other_signals_reach_their_handlers(fs, top, start):
    """The first handler returns, so the call goes on. The second one raises an exception."""
    child = start("""
        file = fs.open("new", "wb", block_size=0)
        file.write(b"dirty")
        def first(*_):
            signal.signal(signal.SIGALRM, lambda *_: 1 / 0)
            signal.alarm(1)
        ready()
        signal.signal(signal.SIGALRM, first)
        signal.alarm(1)
        try:
            file.flush()
        except ZeroDivisionError:
            ready()
    """)
    with stopped():
        print(file=child.stdin, flush=True)
        assert select.select([child.stdout], [], [], HANG_S)[0]
        assert child.stdout.readline() == "ready\n"
    finish(child)
    assert fs.cat(f"{top}/new") == b"dirty"


@pytest.mark.parametrize(("mode", "compression"), [("w", None), ("w", "gzip"), ("wb", "gzip"), ("wb", "zip")])
def test_failed_close_raises_through_wrappers(top, mode, compression):
    file = ClaudeFileSystem(SERVERS, root=top, timeout=1).open("f", mode, compression=compression)
    file.write(b"x" if "b" in mode else "x")
    with stopped(), pytest.raises(TimeoutError):
        file.close()


def test_failed_disconnect_reaches_the_writer(top, monkeypatch):
    def impatient_config(*args, original=Settings.to_config):
        config = original(*args)
        config.disconnect_ms = 1000
        return config

    monkeypatch.setattr(Settings, "to_config", impatient_config)
    fs = ClaudeFileSystem(SERVERS, root=top, timeout=1)
    clean, dirty = fs.open("clean", "wb"), fs.open("dirty", "wb")
    dirty.write(b"x")
    clean.flush()
    with stopped(), pytest.raises(TimeoutError):
        fs.disconnect()
    clean.close()
    with raises_errno(errno.EIO):
        dirty.close()


def test_timeout_is_not_a_missing_file(fs, top):
    fs.pipe(f"{top}/d/f", b"x")
    impatient = ClaudeFileSystem(SERVERS, root=top, timeout=2)
    impatient.info("/")
    with stopped():
        for call in impatient.exists, impatient.find, impatient.cat:
            with pytest.raises(TimeoutError):
                call("d/f")


def test_writer_gets_the_full_lease_and_reader_recovers(fs, top, start):
    fs.pipe(f"{top}/f", b"old")
    writer = start("file = fs.open('new', 'wb', 0); file.flush(); file.write(b'dirty'); ready(); file.close()")
    reader = start("file = fs.open('f', block_size=0); file.read(1); ready(); print(file.read().decode())")
    with stopped(writer.pid), stopped(reader.pid):
        wait_for(lambda: not has_session(reader.pid))
        with stopped((later := start("fs.info('/'); ready()")).pid):
            wait_for(lambda: not has_session(later.pid))
        assert has_session(writer.pid)
        fs.pipe(f"{top}/f", b"new")
    finish(writer)
    assert (finish(reader), fs.cat(f"{top}/new")) == ("ew", b"dirty")


def test_closed_file_survives_sigkill(fs, top, start):
    child = start("ready(); fs.pipe('f', b'x' * (32 << 20)); os.kill(os.getpid(), signal.SIGKILL)")
    child.communicate("\n", HANG_S)
    assert child.returncode == -signal.SIGKILL
    assert fs.cat(f"{top}/f").count(b"x") == 32 * MIB
