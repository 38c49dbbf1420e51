"""Workloads for the ask_once cases: ask_once.py COMMAND ARGUMENT..."""

import errno
import fcntl
import os
import struct
import sys
from collections.abc import Callable

FS_IOC_GETFLAGS = 0x80086601
BLOCK = 1 << 16
ACCESS_ACL = "system.posix_acl_access"
# u::rwx,u:1002:r-x,g::rwx,m::rwx,o::rwx
DENY_1002 = struct.pack("<I" + "HHi" * 5, 2, 1, 7, -1, 2, 5, 1002, 4, 7, -1, 16, 7, -1, 32, 7, -1)


def result(call: Callable[..., object], *args: object) -> object:
    try:
        return call(*args)
    except OSError as error:
        return errno.errorcode[error.errno]


def describe_file(path: str) -> list[object]:
    fd = os.open(path, os.O_RDONLY)
    try:
        facts = [result(fcntl.ioctl, fd, FS_IOC_GETFLAGS, struct.pack("l", 0))]
        for offset in (0, BLOCK, 4 * BLOCK):
            facts += [result(os.lseek, fd, offset, how) for how in (os.SEEK_DATA, os.SEEK_HOLE)]
        return [*facts, os.read(fd, 8)]
    finally:
        os.close(fd)


def describe(top: str) -> None:
    """Prints all that can be asked about a tree."""
    os.chdir(top)
    for parent, dirs, files in os.walk("."):
        dirs.sort()
        print(parent, result(os.stat, f"{parent}/absent"))
        for name in sorted(dirs + files):
            path = f"{parent}/{name}"
            st = os.lstat(path)
            facts: list[object] = [path, st.st_mode, st.st_nlink, st.st_size, st.st_ino]
            if os.path.islink(path):
                print(*facts, os.readlink(path))
                continue
            facts += [os.access(path, os.W_OK), result(os.getxattr, path, "user.absent")]
            facts += [(key, os.getxattr(path, key)) for key in sorted(os.listxattr(path))]
            print(*facts, *(describe_file(path) if name in files else []))


def changes(writer: str, *readers: str) -> None:
    """After each change through `writer`, every mount must show it, although it has cached the old state."""

    def expect(what: str, ask: Callable[[str], object], wanted: object) -> None:
        for top in (*readers, writer) * 2:
            got = result(ask, top)
            if got != wanted:
                sys.exit(f"{top}, {what}: {got!r} instead of {wanted!r}")

    def listed(what: str, *names: str) -> None:
        expect(what, lambda top: sorted(os.listdir(top)), list(names))

    def seek(top: str, how: int) -> int:
        with open(f"{top}/f", "rb") as f:
            return os.lseek(f.fileno(), 0, how)

    f, link = f"{writer}/f", f"{writer}/l"
    listed("at first")
    os.mknod(f)
    listed("create", "f")
    for links in (1, 2):
        for value in (b"one", b"two"):
            os.setxattr(f, "user.a", value)
            expect("setxattr", lambda top: os.getxattr(f"{top}/f", "user.a"), value)
            expect("setxattr", lambda top: os.listxattr(f"{top}/f"), ["user.a"])
            expect("absent xattr", lambda top: os.getxattr(f"{top}/f", "user.b"), "ENODATA")
        os.setxattr(f, "user.b", b"b")
        os.removexattr(f, "user.a")
        expect("new xattr", lambda top: os.getxattr(f"{top}/f", "user.b"), b"b")
        expect("removexattr", lambda top: os.getxattr(f"{top}/f", "user.a"), "ENODATA")
        expect("removexattr", lambda top: os.listxattr(f"{top}/f"), ["user.b"])
        os.removexattr(f, "user.b")
        with open(f, "r+b", buffering=0) as out:
            out.truncate(0)
            out.truncate(8 * BLOCK)
            expect("truncate", lambda top: seek(top, os.SEEK_DATA), "ENXIO")
            for block in (4, 2, 0):
                os.pwrite(out.fileno(), b"x" * BLOCK, block * BLOCK)
                if links == 2:  # first through the mount that has the dirty data
                    assert seek(writer, os.SEEK_DATA) == block * BLOCK
                expect("write", lambda top: seek(top, os.SEEK_DATA), block * BLOCK)
            expect("write", lambda top: seek(top, os.SEEK_HOLE), BLOCK)
        os.link(f, f"{writer}/g{links}")
    listed("link", "f", "g1", "g2")
    os.rename(f"{writer}/g1", f"{writer}/h")
    listed("rename", "f", "g2", "h")
    for name in ("f", "g2", "h"):
        os.unlink(f"{writer}/{name}")
    listed("unlink")
    for target in ("here", "there"):
        os.symlink(target, link)
        expect("symlink", lambda top: os.readlink(f"{top}/l"), target)
        os.unlink(link)
    os.mkdir(link)
    listed("mkdir", "l")
    streams = [os.open(top, os.O_RDONLY) for top in (*readers, writer)]
    assert all(os.listdir(fd) == ["l"] for fd in streams)
    os.rmdir(link)
    assert not any(os.listdir(fd) for fd in streams), "an open directory was not read anew"


def fill(top: str, count: str) -> None:
    """Files, subdirectories and hard links, `count` of each."""
    for kind in ("files", "dirs", "links"):
        os.makedirs(f"{top}/{kind}")
    for i in range(int(count)):
        os.mknod(f"{top}/files/sample_{i:08}.jpg")
        os.mkdir(f"{top}/dirs/{i}")
    for i in range(int(count)):
        os.mknod(f"{top}/links/{i}")
        os.link(f"{top}/links/{i}", f"{top}/links/{i}.again")


def scan(top: str, order: str) -> None:
    """Lists a directory completely, and then examines its entries."""
    names = os.listdir(top)
    for name in sorted(names, key=hash) if order == "shuffled" else names:
        os.lstat(f"{top}/{name}")
    print(len(names))


def walk(writer: str, reader: str, count: str) -> None:
    """Walks through a directory ten times for each file that is created in it."""
    for i in range(int(count)):
        os.mknod(f"{writer}/job{os.getpid()}.{i}")
        for _ in range(10):
            os.lstat(f"{reader}/sub/file")
            os.lstat(f"{reader}/file")


def storm(writer: str, reader: str) -> None:
    """Whatever a recall storm leaves cached must still be recalled."""

    def state(path: str) -> tuple[int, ...]:
        st = os.lstat(path)
        return st.st_ino, st.st_mode, st.st_nlink, st.st_size, st.st_mtime_ns, st.st_ctime_ns

    def check(name: str) -> None:
        for path in (name, f"{name}.new", "."):
            got, wanted = (result(state, f"{top}/{path}") for top in (reader, writer))
            assert got == wanted, f"{path}: {got} instead of {wanted}"

    late = [f"late{i}" for i in range(14)]
    for name in late:
        check(name)
    for make, remove in ((os.mknod, os.unlink), (os.mkdir, os.rmdir)):
        steps: list[Callable[[str], None]] = [
            make,
            lambda path: os.chmod(path, 0o700),
            lambda path: os.rename(path, f"{path}.new"),
            lambda path, remove=remove: remove(f"{path}.new"),
        ]
        for step in steps:
            for name in late:
                step(f"{writer}/{name}")
                check(name)
                assert sorted(os.listdir(reader)) == sorted(os.listdir(writer))
                if step is not make:
                    check(late[-1])


def rivals(one: str, other: str, count: str) -> None:
    """Two mounts create files in turns, as a user who does not own the directory."""
    os.seteuid(1002)
    for i in range(int(count)):
        for number, top in enumerate((one, other)):
            os.close(os.open(f"{top}/{count}.{i}.{number}", os.O_CREAT | os.O_WRONLY))
    os.seteuid(0)


def rivals_see_changes(one: str, other: str) -> None:
    for round_ in range(4):
        rivals(one, other, str(20 + round_))
        assert os.stat(one).st_mtime_ns == os.stat(other).st_mtime_ns, "outdated times"
        if round_ % 2:
            os.chmod(other, 0o755)
        else:
            os.setxattr(other, ACCESS_ACL, DENY_1002)
        os.seteuid(1002)
        assert result(os.mkdir, f"{one}/denied") == "EACCES", "outdated permissions"
        os.seteuid(0)
        result(os.removexattr, other, ACCESS_ACL)
        os.chmod(other, 0o777)


COMMANDS: dict[str, Callable[..., None]] = {
    f.__name__: f for f in (describe, changes, fill, scan, walk, storm, rivals, rivals_see_changes)
}
COMMANDS[sys.argv[1]](*sys.argv[2:])
