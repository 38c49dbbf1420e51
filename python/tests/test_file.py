"""File objects behave as Python's own."""

import array
import io
import os
import pickle
import random

import pytest

from claudefs._handle import Handle
from support import MIB, content, finish


@pytest.mark.parametrize("mode", ["rb", "r+b", "w+b", "a+b"])
def test_random_calls_match_a_local_file(fs, top, tmp_path, mode):
    rng = random.Random(os.environ["T_SEED"])
    fs.pipe(f"{top}/f", content(3 * MIB))
    (tmp_path / "f").write_bytes(content(3 * MIB))
    with fs.open(f"{top}/f", mode) as ours, open(tmp_path / "f", mode, buffering=0) as model:
        for _ in range(60):
            name = rng.choice(["read", "seek", *(["readline"] if mode == "rb" else ["write", "truncate"])])
            size = rng.randrange(1, rng.choice([10, 70_000, 3 * MIB]))
            argument = content(size) if name == "write" else size
            assert getattr(ours, name)(argument) == getattr(model, name)(argument)
            assert ours.tell() == model.tell()
    assert fs.cat(f"{top}/f") == (tmp_path / "f").read_bytes()


@pytest.mark.parametrize("block_size", [None, 0])
def test_readinto_and_pickle(fs, top, block_size):
    fs.pipe(f"{top}/f", data := content(3 * MIB))
    floats = array.array("f", bytes(4 * MIB))
    with fs.open(f"{top}/f", block_size=block_size) as file:
        file.read(5)
        pickled = pickle.dumps(file)
        assert file.readinto(floats) == len(data) - 5
        with pytest.raises(TypeError):
            file.readinto(b"immutable")
        with pytest.raises(io.UnsupportedOperation):
            file.write(b"x")
    with pytest.raises(ValueError):
        file.read(1)
    assert floats.tobytes().startswith(data[5:])
    fs.mv(f"{top}/f", f"{top}/renamed")
    with pickle.loads(pickled) as copy:
        assert copy.read() == data[5:]


def test_unpickled_writer_does_not_truncate(fs, top):
    with fs.open(f"{top}/f", "wb") as file:
        file.write(b"one")
        with pickle.loads(pickle.dumps(file)) as copy:
            copy.write(b"two")
    assert fs.cat(f"{top}/f") == b"onetwo"


def test_exception_anywhere_in_a_batch_leaks_nothing(fs, top, start):
    fs.pipe(f"{top}/f", b"abc")
    child = start("""
        import itertools
        def cat_fails_at(point):
            points = itertools.count()
            def profile(frame, event, arg):  # these events are where signal handlers run
                if event in ("call", "c_return") and frame.f_code.co_filename.endswith("_connection.py"):
                    if next(points) == point:
                        raise ZeroDivisionError
            try:
                sys.setprofile(profile)
                fs.cat_ranges(["/f"], None, None)
            except ZeroDivisionError:
                return True
            finally:
                sys.setprofile(None)
            return False
        def descriptors():
            fs.cat("/f")
            fs.disconnect()
            return len(os.listdir("/proc/self/fd"))
        before = descriptors()
        ready()
        for point in itertools.count():
            fs.cat("/f")
            if not cat_fails_at(point):
                break
            assert not fs._connection._calls
        print(point > 10, descriptors() - before)
    """)
    assert finish(child) == "True 0"


def test_half_built_handle_is_finalized():
    Handle.__new__(Handle).__del__()


def test_failed_commit_leaves_no_hidden_files(fs, top):
    fs.pipe(f"{top}/a", b"old")
    with pytest.raises(FileExistsError), fs.transaction:
        fs.pipe_file(f"{top}/a", b"new", mode="create")
        fs.pipe_file(f"{top}/b", b"new")
    fs.pipe(f"{top}/c", b"after")
    assert fs.cat(fs.ls(top, detail=False)) == {f"{top}/a": b"old", f"{top}/c": b"after"}


def test_buffering(fs, top):
    with fs.open(f"{top}/f", "w", buffering=1) as text:
        text.write("line\n")
        assert fs.cat(f"{top}/f") == b"line\n"
    with fs.open(f"{top}/f", "wb", buffering=0) as file:
        file.write(b"x")
        assert fs.cat(f"{top}/f") == b"x"
    with pytest.raises(ValueError):
        fs.open(f"{top}/f", "w", buffering=0)
    assert fs.cat(f"{top}/f") == b"x"


@pytest.mark.parametrize("mode", [0o600, 0o666, 0o555])
def test_transaction_keeps_the_mode(fs, top, mode):
    fs.pipe(f"{top}/f", b"old")
    fs.chmod(f"{top}/f", mode)
    with fs.transaction, fs.open(f"{top}/f", "wb") as file:
        file.write(b"new")
        assert not fs.info(file.path)["mode"] & 0o077 & ~mode
    assert (fs.cat(f"{top}/f"), fs.info(f"{top}/f")["mode"] & 0o7777) == (b"new", mode)


def test_wakeup_descriptor_is_restored_wherever_a_handler_raises(start):
    child = start("""
        import itertools
        def profile(frame, event, arg):
            if event in ("call", "c_return") and frame.f_code.co_filename.endswith("_interrupt.py"):
                if next(points) == point:
                    raise ZeroDivisionError
        fs.info("/")
        ready()
        for point in itertools.count():
            points = itertools.count()
            try:
                sys.setprofile(profile)
                fs.info("/")
                break
            except ZeroDivisionError:
                assert signal.set_wakeup_fd(-1) == -1
        sys.setprofile(None)
        print(point > 5)
    """)
    assert finish(child) == "True"
