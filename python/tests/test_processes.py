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
