"""Forks, exits and kills. The server's lease is longer than any timeout here."""

import multiprocessing
import os
from concurrent.futures import ProcessPoolExecutor

import pytest

from support import HANG_S, MIB, content, finish, has_session


@pytest.mark.parametrize("method", ["fork", "spawn", "forkserver"])
def test_worker_reconnects_and_disconnects(fs, top, method):
    fs.pipe(f"{top}/f", b"data")
    with ProcessPoolExecutor(1, multiprocessing.get_context(method)) as pool:
        assert pool.submit(fs.cat, f"{top}/f").result(HANG_S) == b"data"
        pid = pool.submit(os.getpid).result(HANG_S)
        assert has_session(pid)
    assert not has_session(pid)


def test_open_file_survives_fork(fs, top, start):
    fs.pipe(f"{top}/f", b"abcdef")
    child = start("""
        file = fs.open("f", block_size=0)
        file.read(2)
        ready()
        if os.fork():
            os.wait()
        print(file.read().decode())
    """)
    assert finish(child).split() == ["cdef", "cdef"]


def test_killed_reader_leaves_no_long_lease_and_no_cache(fs, top, start, tmp_path, monkeypatch):
    fs.pipe(f"{top}/f", content(MIB))
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    reader, writer = start("fs.cat('f'); ready()"), start("fs.ls('/'); ready(); fs.pipe('f', b'new')")
    assert len(list(tmp_path.iterdir())) == 2
    reader.kill()
    finish(writer)
    assert fs.cat(f"{top}/f") == b"new"
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(("mode", "value"), [("wb", b"data"), ("w", "data")])
def test_exit_stores_an_unclosed_file(fs, top, start, mode, value):
    finish(child := start(f"file = fs.open('f', {mode!r}); file.write({value!r}); ready()"))
    assert not has_session(child.pid)
    assert fs.cat(f"{top}/f") == b"data"


def test_replaced_file_is_a_clear_error_after_fork(fs, top, start):
    fs.pipe({f"{top}/f": b"old", f"{top}/new": b"new"})
    child = start("""
        file = fs.open("f")
        fs.mv("new", "f")
        ready()
        if os.fork():
            os.wait()
        try:
            print(file.read().decode())
        except OSError as error:
            print(error.strerror)
    """)
    assert finish(child).splitlines() == ["the file was removed or replaced, so it cannot be opened again", "old"]


def test_fork_beside_a_call_inherits_no_wakeup_descriptor(start):
    child = start("""
        import threading
        def fork():
            if not os.fork():
                links = [os.path.realpath(f"/proc/self/fd/{fd}") for fd in os.listdir("/proc/self/fd") if int(fd) > 2]
                print(signal.set_wakeup_fd(-1), sum("pipe:" in link for link in links), flush=True)
                os._exit(0)
            os.wait()
        def during_a_call(caller):
            (thread := threading.Thread(target=fork)).start(), thread.join()
        ready()
        fs._connection.run(during_a_call)
    """)
    assert finish(child) == "-1 0"
