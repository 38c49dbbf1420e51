"""The library's share of descriptors and of TMPDIR, leases of dead workers, and explicit disconnects."""

import multiprocessing
import os
import subprocess

import pytest

from claudefs import ClaudeFileSystem, File
from support import MIB, SERVERS, content, finish, has_session


def test_64_processes_with_1024_descriptors(fs, top, start):
    child = start("""
        import multiprocessing, resource
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))
        context = multiprocessing.get_context("fork")
        connected = context.Barrier(64)
        def work(rank):
            before = len(os.listdir("/proc/self/fd"))
            fs.pipe(files := {f"{rank}/{n}": bytes([rank]) * 100_000 for n in range(5)})
            connected.wait()
            assert list(fs.cat(list(files)).values()) == list(files.values())
            return len(os.listdir("/proc/self/fd")) - before
        ready()
        with context.Pool(64) as pool:
            print(max(pool.map(work, range(64), 1)))
    """)
    assert int(finish(child)) < 64
    assert fs.du(top) == 64 * 500_000


def test_many_threads_and_open_files_take_a_small_share(start):
    child = start("""
        import resource
        from concurrent.futures import ThreadPoolExecutor
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))
        ready()
        files = [fs.open(str(n), "wb", block_size=0) for n in range(400)]
        for file in files:
            file.write(bytes(100_000))
        def read(n):
            assert len(fs.cat_file(str(n))) == 100_000
            return len(os.listdir("/proc/self/fd"))
        with ThreadPoolExecutor(100) as pool:
            print(max(pool.map(read, range(400))))
    """)
    assert int(finish(child)) < 192


@pytest.fixture
def small_tmpdir(tmp_path, monkeypatch):
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m", "tmp", tmp_path], check=True)
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    yield tmp_path
    subprocess.run(["umount", "-l", tmp_path], check=True)


def test_ranks_leave_space_in_tmpdir(fs, top, start, small_tmpdir):
    """The files are written backwards, so their data cannot stay in memory as that of a stream does."""
    code = """
        file = fs.open(str(os.getpid()), "wb")
        for n in reversed(range(24)):
            file.seek(n << 19)
            file.write(b"x" * (1 << 19))
        ready()
        file.close()
        ready()
    """
    ranks = [start(code) for _ in range(8)]
    assert os.statvfs(small_tmpdir).f_bavail * 4096 >= 15 * MIB
    for rank in ranks:
        print(file=rank.stdin, flush=True)
        assert rank.stdout.readline() == "ready\n"
    assert os.statvfs(small_tmpdir).f_bavail * 4096 >= 63 * MIB
    for rank in ranks:
        finish(rank)
        assert fs.cat(f"{top}/{rank.pid}").count(b"x") == 12 * MIB


def test_no_writable_directory_is_needed(fs, top, start, monkeypatch):
    fs.pipe({f"{top}/small": b"x", f"{top}/large": content(3 * MIB)})
    monkeypatch.setenv("TMPDIR", "/proc")
    finish(start("ready(); fs.pipe('copy', fs.cat('small') + fs.open('large').read())"))
    assert fs.cat(f"{top}/copy") == b"x" + content(3 * MIB)


def test_terminated_pool_keeps_no_lease(fs, top):
    """The server's lease is longer than the file system's timeout."""
    files = {f"{top}/{n}": content(100_000, n) for n in range(8)}
    with multiprocessing.get_context("fork").Pool(4) as pool:
        pool.starmap(fs.pipe_file, files.items())
    assert fs.cat(list(files)) == files
    fs.rm(top, recursive=True)


def test_disconnect(fs, top, start):
    child = start("file = fs.open('f', 'w'); file.write('one'); fs.disconnect(); ready(); file.write('two')")
    assert not has_session(child.pid)
    assert fs.cat(f"{top}/f") == b"one"
    finish(child)
    assert fs.cat(f"{top}/f") == b"onetwo"


def test_small_writes_are_buffered(top):
    fs = ClaudeFileSystem(SERVERS, root=top)
    with fs.open("f", "wb") as file, fs.open("unbuffered", "wb", block_size=0) as unbuffered:
        assert isinstance(file, File)
        file.write(b"x"), unbuffered.write(b"x")
        assert (fs.size("f"), fs.size("unbuffered"), file.tell(), file.size) == (0, 1, 1, 1)
