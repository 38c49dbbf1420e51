"""Batches, errors, options and volume methods of the file system."""

import errno
import io
import itertools
import shutil
from concurrent.futures import ThreadPoolExecutor

import fsspec
import pytest

from claudefs import ClaudeFileSystem
from support import MIB, SERVERS, content, finish, raises_errno


def test_cat_and_get_span_batches(fs, top, tmp_path):
    files = {f"/{size}": content(size) for size in [*range(270), 4097, 100_000, MIB, 9 * MIB + 1]}
    fs.pipe({top + name: data for name, data in files.items()})
    cold = ClaudeFileSystem(SERVERS, root=top)
    with ThreadPoolExecutor(3) as pool:
        assert all(pool.map(lambda what: cold.cat(what, recursive=True) == files, ["/", "/*", list(files)]))
    cold.get("/", str(tmp_path), recursive=True)
    assert {f"/{path.name}": path.read_bytes() for path in tmp_path.iterdir()} == files
    cold.get_file("/7", stream := io.BytesIO())
    assert stream.getvalue() == files["/7"]


@pytest.mark.parametrize("size", [0, 5000, 2 * MIB + 3])
def test_ranges_are_slices(fs, top, size):
    fs.pipe(f"{top}/f", data := content(size))
    starts, ends = zip(*itertools.product([None, 0, 7, -9, MIB + 1, 2**70], repeat=2))
    assert fs.cat_ranges([f"{top}/f"] * len(starts), starts, ends) == [data[s:e] for s, e in zip(starts, ends)]


def test_each_file_of_a_batch_has_its_error(fs, top):
    paths = [f"{top}/f", f"{top}/none", top, f"{top}/f/below"]
    fs.pipe(paths[0], b"x")
    results = fs.cat_ranges(paths, 0, 1)
    assert list(map(type, results)) == [bytes, FileNotFoundError, IsADirectoryError, NotADirectoryError]
    assert results[1].filename == paths[1]
    assert fs.cat(paths, on_error="omit") == {paths[0]: b"x"}
    with pytest.raises(FileNotFoundError):
        fs.cat(paths[:2])


def test_mistakes_lose_nothing(fs, top):
    fs.pipe(path := f"{top}/f", b"kept")
    for error, mistake in [
        (shutil.SameFileError, lambda: fs.cp_file(path, f"{top}/./f")),
        (FileNotFoundError, lambda: fs.cp_file(f"{top}/none", path)),
        (TypeError, lambda: fs.pipe_file(path, "text")),
        (ValueError, lambda: fs.rm(path + "\0other")),
        (ValueError, lambda: fs.open(path, "wrb")),
        (FileExistsError, lambda: fs.makedirs(path, exist_ok=True)),
        (IsADirectoryError, lambda: fs.rm(top)),
        (OSError, lambda: fs.mv(top, f"{top}/inside")),
        (OSError, lambda: ClaudeFileSystem(SERVERS, root=top).rm("", recursive=True)),
    ]:
        with pytest.raises(error):
            mistake()
        assert fs.cat(path) == b"kept"


def test_move_and_remove(fs, top):
    fs = ClaudeFileSystem(SERVERS, root=top)
    fs.pipe({"a[1]": b"literal", "a1": b"match", "d/e/deep": b""})
    fs.mv("a*", "d")
    fs.rm("d/a[1]")
    assert fs.cat("d/a*") == {"/d/a1": b"match"}
    fs.mv("d", "new")
    fs.rm("new", recursive=True, maxdepth=1)
    assert fs.find("/") == ["/new/e/deep"]


def test_options(fs, top, url):
    with fsspec.open(f"{url}/ü #?", "w", encoding="utf-8") as file:
        file.write("text")
    reader = ClaudeFileSystem(SERVERS, root=top, read_only=True)
    assert reader.cat_file("../ü #?") == b"text"
    with raises_errno(errno.EROFS):
        reader.touch("new")
    with pytest.raises(ValueError, match="timeout"):
        ClaudeFileSystem(SERVERS, timeout=-1)
    with pytest.raises(TypeError, match="readonly"):
        ClaudeFileSystem(SERVERS, readonly=True)


def test_credentials_are_those_of_the_process(fs, top, start):
    finish(start("os.umask(0o077); fs.pipe('private', b'x'); ready()"))
    assert fs.info(f"{top}/private")["mode"] & 0o777 == 0o600
    child = start("""
        del os.environ["TMPDIR"]
        os.setuid(1234)
        ready()
        print(type(fs.cat_ranges(["private"], 0, 1)[0]).__name__)
    """)
    assert finish(child) == "PermissionError"


def test_transaction(fs, top):
    with fs.transaction:
        fs.pipe(f"{top}/f", b"committed")
        assert not fs.exists(f"{top}/f")
    with pytest.raises(KeyError), fs.transaction:
        fs.pipe(f"{top}/f", b"discarded")
        raise KeyError
    assert fs.cat(top, recursive=True) == {f"{top}/f": b"committed"}


def test_snapshot_and_clone(fs, top):
    fs.pipe(f"{top}/d/f", b"old")
    snapshot = fs.snapshot(f"{top}/d", "one")
    fs.pipe(f"{top}/d/f", b"new")
    fs.clone(snapshot, f"{top}/copy")
    assert fs.cat(f"{snapshot}/f") == fs.cat(f"{top}/copy/f") == b"old"
    assert fs.snapshots(f"{top}/d") == ["one"]
    fs.rm_snapshot(f"{top}/d", "one")
    assert fs.snapshots(f"{top}/d") == []


def test_totals_and_quota(fs, top):
    fs.pipe(f"{top}/d/f", content(MIB))
    totals = fs.totals(top)
    assert (totals.bytes, totals.files, totals.directories, fs.du(top)) == (MIB, 1, 1, MIB)
    fs.set_quota(top, limit_bytes=8 * MIB)
    fs.set_quota(top, limit_inodes=2)
    assert (fs.quota(top).limit_bytes, fs.quota(top).inodes) == (8 * MIB, 2)
    with raises_errno(errno.EDQUOT):
        fs.touch(f"{top}/third")
    fs.set_quota("/", user=4321, limit_inodes=5)
    assert (fs.quota("/", user=4321).limit_inodes, fs.quota("/", group=4321).limit_inodes) == (5, 0)


FOREIGN_CALLS = {
    "cat": lambda fs, own, other: fs.cat(other),
    "cat_ranges": lambda fs, own, other: fs.cat_ranges([own, other], 0, 1),
    "rm": lambda fs, own, other: fs.rm([own, other]),
    "cp": lambda fs, own, other: fs.cp(own, other),
    "mv": lambda fs, own, other: fs.mv(own, other),
    "put": lambda fs, own, other: fs.put(__file__, other),
    "pipe": lambda fs, own, other: fs.pipe({other: b"new"}),
    "glob": lambda fs, own, other: fs.glob(other + "*"),
    "clone": lambda fs, own, other: fs.clone(own, other + "2"),
    "snapshot": lambda fs, own, other: fs.snapshot(other, "name"),
    "open_files": lambda fs, own, other: fsspec.open_files([own, other])[1].open(),
}


@pytest.mark.parametrize("name", FOREIGN_CALLS)
def test_url_of_another_cluster_is_refused(fs, top, url, name):
    fs.pipe(files := {f"{top}/a": b"a", f"{top}/b": b"b"})
    with pytest.raises(ValueError, match="but this file system is on"):
        FOREIGN_CALLS[name](fs, f"{url}/a", f"claudefs://127.0.0.1:1{top}/b")
    assert fs.cat(f"claudefs://{SERVERS},127.0.0.1:1{top}/*") == files
