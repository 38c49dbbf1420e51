"""The wrappers, caches and URL chains of fsspec, UPath, and the examples of the guide."""

import asyncio
import io
import pickle
import re
import subprocess
import sys
import tarfile
import textwrap

import distributed
import fsspec
import fsspec.generic
import h5py
import pandas
import pytest
from fsspec.implementations.asyn_wrapper import AsyncFileSystemWrapper
from fsspec.implementations.dirfs import DirFileSystem
from upath import UPath

from claudefs.torch import FileDataset
from support import HANG_S, MIB, SERVERS, TOP, content

DATA = content(MIB + 5)


@pytest.mark.parametrize("cache", ["simplecache", "filecache", "blockcache", "cached"])
def test_caching_file_systems(url, tmp_path, cache):
    options = {cache: {"cache_storage": str(tmp_path)}}
    with fsspec.open(f"{cache}::{url}/f", "wb", **options) as file:
        file.write(DATA)
    for _ in range(2):
        with fsspec.open(f"{cache}::{url}/f", **options) as file:
            file.seek(7)
            assert file.read() == DATA[7:]
    assert any(path.read_bytes() == DATA for path in tmp_path.iterdir())


@pytest.mark.parametrize("cache_type", list(fsspec.caching.caches))
def test_cache_types(fs, top, cache_type):
    fs.pipe(f"{top}/f", DATA)
    with fs.open(f"{top}/f", cache_type=cache_type) as file:
        assert file.read(9) + file.read() == DATA


@pytest.mark.parametrize("mode", ["b", "t"])
@pytest.mark.parametrize("compression", list(filter(None, fsspec.available_compressions())))
def test_compression(fs, top, url, compression, mode):
    data = b"line\n" * 999 if mode == "b" else "line\n" * 999
    with fs.open(f"{top}/f", "w" + mode, compression=compression) as file:
        file.write(data)
    with fsspec.open(f"{url}/f", "r" + mode, compression=compression) as file:
        assert file.read() == data


@pytest.mark.parametrize("chain", ["zip://m::", "libarchive://m::", "zip://m::simplecache::", "tar://m::"])
def test_archives(fs, top, url, chain):
    if "tar" in chain:
        with fs.open(f"{top}/a", "wb") as file, tarfile.open(fileobj=file, mode="w") as archive:
            member = tarfile.TarInfo("m")
            member.size = len(DATA)
            archive.addfile(member, io.BytesIO(DATA))
    else:
        archive = fsspec.filesystem("zip", fo=f"{url}/a", mode="w")
        archive.pipe("m", DATA)
        archive.close()
    with fsspec.open(f"{chain}{url}/a") as file:
        assert file.read() == DATA


def test_directory_file_system(url):
    fs, path = fsspec.url_to_fs(url)
    for directory in DirFileSystem(path, fs), fsspec.url_to_fs(f"dir::{url}")[0]:
        directory.pipe("d/f", b"x")
        assert list(directory.glob("d/*", detail=True)) == directory.find("") == ["d/f"]


def test_mapper_references_and_open_files(url):
    fsspec.get_mapper(url).update({"a": b"one", "b": b"two"})
    assert [file.open().read() for file in fsspec.open_files(f"{url}/*")] == [b"one", b"two"]
    references = fsspec.filesystem("reference", fo={"part": [f"{url}/b", 1, 2], "all": [f"{url}/a"]})
    assert references.cat(["part", "all"]) == {"part": b"wo", "all": b"one"}


def test_async_wrapper(fs, top):
    fs.pipe(f"{top}/f", DATA)
    assert asyncio.run(AsyncFileSystemWrapper(fs, asynchronous=True)._cat_file(f"{top}/f")) == DATA


def test_dask_chain(fs, top):
    fs.pipe(f"{top}/f", DATA)
    with distributed.Client(n_workers=1, host="127.0.0.1", dashboard_address=None):
        remote = fsspec.filesystem("dask", target_protocol="claudefs", target_options={"servers": SERVERS})
        with remote.open(f"{top}/f") as file:
            assert file.read() == DATA


def test_rsync(fs, top, url, tmp_path):
    fs.pipe({f"{top}/a/d/f": DATA, f"{top}/b/old": b""})
    fsspec.generic.rsync(f"{url}/a", f"{url}/b", delete_missing=True)
    fsspec.generic.rsync(f"{url}/b", f"file://{tmp_path}")
    fsspec.generic.rsync(f"file://{tmp_path}", f"{url}/c")
    assert fs.cat(top, recursive=True) == {f"{top}/{name}/d/f": DATA for name in "abc"}


def test_rsync_deletes_nothing_through_a_link(fs, top, url):
    fs.pipe({f"{top}/a/f": b"new", f"{top}/b/old": b"", f"{top}/archive/kept": b"kept"})
    fs.symlink("../archive", f"{top}/b/link")
    with pytest.warns(RuntimeWarning, match="not removing"):
        fsspec.generic.rsync(f"{url}/a", f"{url}/b", delete_missing=True)
    assert fs.find(f"{top}/b") == [f"{top}/b/f", f"{top}/b/link/kept"]


def test_upath(fs, top, url):
    path = UPath(url) / "d" / "f"
    path.parent.mkdir(mode=0o700)
    path.touch(0o600)
    path.write_text("x")
    (path.parent / "link").symlink_to("f")
    assert str(path) == f"{url}/d/f"
    assert UPath(str(path)).read_text() == pickle.loads(pickle.dumps(path)).read_text() == "x"
    assert (
        list(map(str, UPath(url).glob("*/*")))
        == list(map(str, path.parent.iterdir()))
        == [f"{url}/d/f", f"{url}/d/link"]
    )
    assert [fs.info(f"{top}/{name}")["mode"] & 0o777 for name in ("d", "d/link")] == [0o700, 0o600]
    assert path.rename(path.with_name("g")).read_text() == "x"
    assert str(path.relative_to(UPath(url))) == "d/f"


def test_upath_unlinks_a_dangling_link(fs, top, url):
    (link := UPath(url) / "link").symlink_to("nowhere")
    link.unlink()
    link.unlink(missing_ok=True)
    with pytest.raises(FileNotFoundError):
        link.unlink()
    assert fs.ls(top) == []


def test_upath_replaces(fs, top, url):
    fs.pipe({f"{top}/a": b"a", f"{top}/b": b"b", f"{top}/d/f": b"f"})
    path = (UPath(url) / "a").replace(UPath(url) / "b").replace(f"{top}/c")
    assert str(path) == f"{url}/c"
    with pytest.raises(IsADirectoryError):
        path.replace(f"{url}/d")
    for elsewhere in "relative", "memory://c", "claudefs://other.invalid/c":
        with pytest.raises(ValueError):
            path.replace(elsewhere)
    assert fs.cat(top, recursive=True) == {f"{top}/c": b"a", f"{top}/d/f": b"f"}


def test_linked_data_set(fs, top, url):
    for directory in "archive", "set/year=2":
        pandas.DataFrame({"n": range(100)}).to_parquet(f"{url}/{directory}/part.parquet")
    fs.symlink("../archive", f"{top}/set/year=1")
    fs.symlink("../set", f"{top}/archive/cycle")
    assert (len(pandas.read_parquet(f"{url}/set")), len(FileDataset(f"{url}/set"))) == (200, 2)


def test_h5py(fs, top):
    with fs.open(f"{top}/f", "w+b") as file, h5py.File(file, "w") as hdf:
        hdf["a"] = range(MIB)
    with fs.open(f"{top}/f") as file, h5py.File(file) as hdf:
        assert hdf["a"][-1] == MIB - 1


def test_examples_of_the_guide(fs, tmp_path):
    """They run as programs, because workers that are not forked import their program again."""
    guide = (TOP / "docs/guide/python.md").read_text().replace("127.0.0.1", SERVERS)
    examples = re.findall(r"^    (?:import|from) .*\n(?:    .*\n|\n)*", guide, re.MULTILINE)
    files, tables, datasets, checkpoints = map(textwrap.dedent, examples)
    fs.pipe("/train/0.jpg", b"image")
    for code, check in (
        (files + tables, "table.num_rows == 3"),
        (datasets, "next(iter(loader)).tolist() == [5]"),
        (checkpoints, "StorageReader(url).exists()"),
    ):
        (program := tmp_path / "example.py").write_text(f"{code}\nif __name__ == '__main__': assert {check}")
        subprocess.run([sys.executable, program], timeout=2 * HANG_S, check=True)
