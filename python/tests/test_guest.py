"""The library's share of descriptors and of TMPDIR, leases of dead workers, and explicit disconnects."""

import errno
import multiprocessing
import os
import subprocess

import pytest

from claudefs import ClaudeFileSystem, File
from claudefs._abi import lib
from support import MIB, SERVERS, content, finish, has_session, raises_errno, wait_for


def test_64_processes_with_1024_descriptors(fs, top, start):
    child = start("""
        import multiprocessing, resource
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))
        context = multiprocessing.get_context("fork")
        connected = context.Barrier(64)
        def work(rank):
            before = len(os.listdir("/proc/self/fd"))
            try:
                fs.pipe(files := {f"{rank}/{n}": bytes([rank]) * 100_000 for n in range(5)})
            finally:
                connected.wait()
            assert list(fs.cat(list(files)).values()) == list(files.values())
            return len(os.listdir("/proc/self/fd")) - before
        ready()
        with context.Pool(64) as pool:
            print(max(pool.map(work, range(64), 1)))
    """)
    assert int(finish(child)) < 64
    assert fs.du(top) == 64 * 500_000


@pytest.mark.parametrize(("code", "tries"), [(errno.ETIMEDOUT, 3), (errno.EPIPE, 3), (errno.ECONNREFUSED, 1)])
def test_a_stalled_connect_is_repeated(top, monkeypatch, code, tries):
    results, connect = [-code] * (2 * tries - 1), lib.claudefs_connect
    monkeypatch.setattr(lib, "claudefs_connect", lambda *args: results.pop() if results else connect(*args))
    fs = ClaudeFileSystem(SERVERS, root=top)
    with raises_errno(code):
        fs.ls("/")
    assert len(results) == tries - 1
    assert fs.ls("/") == []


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


@pytest.mark.parametrize(("mode", "compression"), [("wb", None), ("w", None), ("wb", "gzip")])
def test_disconnect_does_not_harm_other_threads(fs, top, start, mode, compression):
    line = b"%d\n" if "b" in mode else "%d\n"
    child = start(f"""
        import errno, time
        from concurrent.futures import ThreadPoolExecutor
        ready()
        sys.setswitchinterval(1e-5)
        disconnects = 0
        def write():
            count = 0
            with fs.open("f", {mode!r}, 64, compression={compression!r}) as file:
                while disconnects < 20:
                    file.write({line!r} % count)
                    count += 1
                    if count % 50 == 0:
                        file.flush(), fs.ls("/"), fs.cp("f", "copy"), fs.cat("copy"), time.sleep(0.001)
            return count
        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            while not writer.done():
                try:
                    fs.info("/"), fs.disconnect()
                    disconnects += 1
                except OSError as error:
                    assert error.errno == errno.EBUSY, error
        print(writer.result())
    """)
    count = int(finish(child))
    with fs.open(f"{top}/f", compression=compression) as file:
        assert list(map(int, file)) == list(range(count))


def test_disconnect_between_any_two_steps_is_refused_or_harmless(fs, top, start):
    child = start("""
        import errno, threading
        def disconnect():
            try:
                claudefs._connection.connect(fs.settings).close()
            except OSError as error:
                assert error.errno == errno.EBUSY
        def profile(frame, event, arg):
            if event == "call" and frame.f_code.co_name in ("run", "hold"):
                (thread := threading.Thread(target=disconnect)).start(), thread.join()
        ready()
        sys.setprofile(profile)
        with fs.open("f", "w+b", 0) as file:
            file.write(bytes(2 << 20)), file.truncate(), file.flush(), file.seek(0)
            assert len(file.read()) == 2 << 20
        fs.cp_file("f", "g")
        print(len(fs.cat_file("g")), len(fs.ls("/")))
        sys.setprofile(None)
    """)
    assert finish(child) == f"{2 * MIB} 2"


@pytest.mark.parametrize("call", ["fs.disconnect()", "threading.Thread(target=fs.disconnect).start()"])
def test_disconnect_leaves_no_descriptor_and_no_thread(start, call):
    child = start(f"import threading; ready(); fs.pipe('f', b'x'); fs.cat('f'); {call}; ready(); print(fs.cat('f'))")

    def resources():
        return [len(os.listdir(f"/proc/{child.pid}/{kind}")) for kind in ("fd", "task")]

    before = resources()
    print(file=child.stdin, flush=True)
    assert child.stdout.readline() == "ready\n"
    wait_for(lambda: resources() == before)
    assert finish(child) == "b'x'"


def test_standard_descriptors_stay_free(start):
    child = start("""
        ready()
        report = os.dup(1)
        os.closerange(0, 3)
        with fs.open("f", "wb", 0) as file:
            file.seek(1 << 20), file.write(bytes(1 << 20)), file.seek(0), file.write(b"x")
            size = len(fs.cat("f"))
            taken = [fd for fd in range(3) if os.path.lexists(f"/proc/self/fd/{fd}")]
        os.write(report, f"{size} {taken}".encode())
    """)
    assert finish(child) == f"{2 * MIB} []"
