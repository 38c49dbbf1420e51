"""Symbolic links and modes."""

import contextlib
import errno
import os

import pytest

from support import raises_errno


def test_searches_follow_links_but_not_cycles(fs, top):
    fs.pipe({f"{top}/archive/a": b"a", f"{top}/set/b": b"b"})
    fs.symlink("../archive", f"{top}/set/linked")
    fs.symlink("../set", f"{top}/archive/back")
    fs.symlink(".", f"{top}/set/self")
    assert fs.cat(f"{top}/set", recursive=True) == {f"{top}/set/b": b"b", f"{top}/set/linked/a": b"a"}
    assert fs.glob(f"{top}/set/*/a") == [f"{top}/set/linked/a"]
    fs.symlink("/mnt/elsewhere", f"{top}/set/dangling")
    with pytest.warns(RuntimeWarning, match="dangling"):
        fs.find(f"{top}/set")


@pytest.mark.parametrize("pattern", ["set", "set/*", "set/**"])
def test_removal_does_not_follow_links(fs, top, pattern):
    fs.pipe({f"{top}/archive/a": b"a", f"{top}/set/b": b"b"})
    fs.symlink("../archive", f"{top}/set/linked")
    fs.rm(f"{top}/{pattern}", recursive=True)
    assert fs.find(top) == [f"{top}/archive/a"]


def test_modes(fs, top):
    fs.mkdir(f"{top}/a", mode=0o700)
    fs.makedirs(f"{top}/b", exist_ok=True, mode=0o500)
    fs.touch(f"{top}/c", mode=0o600)
    fs.open(f"{top}/d", "w", permissions=0o400).close()
    fs.touch(f"{top}/e")
    fs.chmod(f"{top}/e", 0o2751)
    assert [info["mode"] & 0o7777 for info in fs.ls(top)] == [0o700, 0o500, 0o600, 0o400, 0o2751]


def test_no_argument_for_access_is_ignored(fs, top, tmp_path):
    fs.pipe(old := f"{top}/old", b"x")
    new = f"{top}/new"
    for call in [
        lambda: fs.mkdir(new, acl="private"),
        lambda: fs.mkdir(new, mode="700"),
        lambda: fs.open(new, "wb", opener=os.open),
        lambda: fs.pipe(new, b"x", ACL="private"),
        lambda: fs.put(__file__, new, mode=0o600),
        lambda: fs.cp(old, new, mode=0o600),
        lambda: fs.mv(old, new, owner="nobody"),
        lambda: fs.get(old, str(tmp_path / "new"), mode=0o600),
    ]:
        with pytest.raises((TypeError, ValueError)):
            call()
    assert (fs.find(top, withdirs=True), list(tmp_path.iterdir())) == ([top, old], [])


@pytest.mark.parametrize("exists", [False, True])
@pytest.mark.parametrize("transaction", [False, True])
def test_writes_go_through_links(fs, top, transaction, exists):
    fs.mkdir(f"{top}/a/b")
    if exists:
        fs.pipe(f"{top}/a/f", b"old")
    fs.symlink("../f", f"{top}/a/b/second")
    fs.symlink("a/b", f"{top}/directory")
    fs.symlink(f"{top}/directory/second", f"{top}/first")
    fs.symlink("cycle", f"{top}/cycle")
    with fs.transaction if transaction else contextlib.nullcontext():
        fs.pipe(f"{top}/first", b"new")
        for name, code in ("cycle", errno.ELOOP), ("directory", errno.EISDIR):
            with raises_errno(code):
                fs.open(f"{top}/{name}", "wb")
    assert fs.cat(f"{top}/a/f") == b"new"
    assert fs.info(f"{top}/first")["islink"]
