"""Operations on directory entries, by absolute path."""

import errno
import os
import posixpath
import stat
import warnings
from collections.abc import Iterator
from ctypes import c_void_p, create_string_buffer

from . import _abi
from ._abi import Attr, Caller, Dirent, check, encode, lib, os_error
from ._connection import Connection

_ENTRIES_PER_CALL = 256
_LINKS_MAX = 40
_NEEDS_WALK = (errno.EACCES, errno.EOPNOTSUPP, errno.EINPROGRESS, errno.E2BIG)


def resolve(connection: Connection, path: str, *, follow: bool = True) -> Attr:
    """Return the attributes of a path."""
    attr = Attr()
    connection.call(path, lib.claudefs_walk, _abi.ROOT_INO, encode(path), 0 if follow else _abi.WALK_NOFOLLOW, attr)
    return attr


def find(connection: Connection, path: str, *, follow: bool = True) -> Attr | None:
    """As resolve(), but return None if the path leads nowhere."""
    try:
        return resolve(connection, path, follow=follow)
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP):
            raise
        return None


def follow_links(connection: Connection, path: str) -> str:
    """Return the path of the entry that open(2) would write to or create."""
    target, followed = create_string_buffer(_abi.PATH_MAX), path
    for _ in range(_LINKS_MAX + 1):
        attr = find(connection, followed, follow=False)
        if not (attr and stat.S_ISLNK(attr.mode)):
            return followed
        connection.call(path, lib.claudefs_readlink, attr.ino, target, len(target))
        followed = posixpath.join(posixpath.dirname(followed), os.fsdecode(target.value))
    raise os_error(errno.ELOOP, path)


def entry_of(connection: Connection, path: str) -> tuple[int, bytes]:
    """Return the inode of the parent directory, and the name in it."""
    parent, name = posixpath.split(path)
    attr = Attr()
    connection.call(path, lib.claudefs_walk, _abi.ROOT_INO, encode(parent), 0, attr)
    return attr.ino, encode(name or ".")


def list_directory(connection: Connection, path: str, *, attrs: bool = False) -> list[tuple[str, Dirent]]:
    """Return the entries other than "." and "..", with their paths."""
    ino, prefix = resolve(connection, path).ino, path.rstrip("/") + "/"
    flags = _abi.READDIR_ATTRS if attrs else 0

    def read_all(caller: Caller) -> list[Dirent]:
        directory, page, cookie = c_void_p(), (Dirent * _ENTRIES_PER_CALL)(), 0
        entries: list[Dirent] = []
        try:
            check(lib.claudefs_opendir(connection.pointer, caller, ino, directory), path)
            while count := check(lib.claudefs_readdir(directory, caller, cookie, flags, page, len(page)), path):
                entries += map(Dirent.from_buffer_copy, page[:count])
                cookie = entries[-1].cookie
        finally:
            lib.claudefs_closedir(directory)
        return entries

    listed = connection.run(read_all, repeatable=True)
    return [(prefix + os.fsdecode(e.name), e) for e in listed if e.name not in (b".", b"..")]


def descend(connection: Connection, path: str) -> Iterator[tuple[str, int]]:
    """Yield the path and file type of all below a directory, parents first. Links are not followed."""
    directories = [path]
    while directories:
        for child, entry in list_directory(connection, directories.pop()):
            if stat.S_ISDIR(entry.type):
                directories.append(child)
            yield child, entry.type


def warn_dangling(path: str) -> None:
    """Report a link that a search leaves out. An absolute one may work on a mount."""
    warnings.warn(f"the symbolic link {path!r} leads nowhere in this file system", RuntimeWarning, stacklevel=2)


def regular_files(connection: Connection, top: str) -> Iterator[str]:
    """Yield the paths that ``find -L TOP -type f`` prints: links are followed unless they form a cycle."""
    directories = [(top, {resolve(connection, top).ino})]
    while directories:
        directory, ancestors = directories.pop()
        for child, entry in list_directory(connection, directory):
            attr = find(connection, child) if stat.S_ISLNK(entry.type) or stat.S_ISDIR(entry.type) else None
            if stat.S_ISREG(attr.mode if attr else entry.type):
                yield child
            elif attr and stat.S_ISDIR(attr.mode) and attr.ino not in ancestors:
                directories.append((child, ancestors | {attr.ino}))
            elif not attr and stat.S_ISLNK(entry.type):
                warn_dangling(child)


def make_directory(connection: Connection, path: str, mode: int = 0o777) -> None:
    """As mkdir(2)."""
    connection.call(path, lib.claudefs_mkdir, *entry_of(connection, path), mode, None)


def make_link(connection: Connection, target: str, path: str) -> None:
    """As symlink(2)."""
    connection.call(path, lib.claudefs_symlink, *entry_of(connection, path), encode(target), None)


def ensure_directory(connection: Connection, path: str) -> None:
    """As ``mkdir -p``. Other clients may be doing the same."""
    missing = []
    while not (attr := find(connection, path)) and path.strip("/"):
        missing.append(path)
        path = posixpath.dirname(path)
    if attr and not missing and not stat.S_ISDIR(attr.mode):
        raise os_error(errno.EEXIST, path)
    for directory in reversed(missing):
        try:
            make_directory(connection, directory)
        except FileExistsError:
            if not stat.S_ISDIR(resolve(connection, directory).mode):
                raise


def remove(connection: Connection, path: str, *, directory: bool = False) -> None:
    """As unlink(2) or rmdir(2)."""
    connection.call(path, lib.claudefs_rmdir if directory else lib.claudefs_unlink, *entry_of(connection, path))


def remove_tree(connection: Connection, path: str) -> None:
    """As ``rm -r``; in one request if the server permits that."""
    if posixpath.basename(path) in ("", ".", ".."):
        raise OSError(errno.EINVAL, "refusing to remove the root, '.' or '..'", path)
    if not stat.S_ISDIR(resolve(connection, path, follow=False).mode):
        remove(connection, path)
        return
    try:
        connection.call(path, lib.claudefs_remove_tree, *entry_of(connection, path))
    except OSError as error:
        if error.errno not in _NEEDS_WALK:
            raise
        for child, kind in reversed([(path, stat.S_IFDIR), *descend(connection, path)]):
            remove(connection, child, directory=stat.S_ISDIR(kind))


def rename(connection: Connection, old: str, new: str, *, replace: bool = True) -> None:
    """As renameat2(2)."""
    entries = (*entry_of(connection, old), *entry_of(connection, new))
    try:
        connection.call(old, lib.claudefs_rename, *entries, 0 if replace else _abi.RENAME_NOREPLACE)
    except OSError as error:
        error.filename2 = new
        raise
