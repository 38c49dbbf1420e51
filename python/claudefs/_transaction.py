"""fsspec's transactions: a file is written under a hidden name, and renamed at the commit."""

import contextlib
import errno
import os
import posixpath
import stat
import uuid
from ctypes import create_string_buffer, sizeof

import fsspec.transaction

from . import _namespace
from ._abi import SET_GID, SET_MODE, SET_UID, Attr, Changes, lib, os_error
from ._connection import Connection, Settings, connect
from ._file import INTERRUPTED_CLOSE_S, File, open_flags
from ._interrupt import limited

_ACL = b"system.posix_acl_access"
_ACL_BYTES_MAX = 65536
_OWNER_ACCESS = stat.S_IRUSR | stat.S_IWUSR


def _replaced_file(connection: Connection, path: str) -> Attr | None:
    """Return the attributes of an existing file. Raises OSError if it could not be opened for writing."""
    if attr := _namespace.find(connection, path):
        if not stat.S_ISREG(attr.mode):
            raise os_error(errno.EISDIR if stat.S_ISDIR(attr.mode) else errno.ENXIO, path)
        connection.call(path, lib.claudefs_access, attr.ino, os.W_OK)
    return attr


def _acl_of(connection: Connection, path: str, ino: int) -> bytes:
    acl = create_string_buffer(_ACL_BYTES_MAX)
    try:
        size = connection.call(path, lib.claudefs_getxattr, ino, _ACL, acl, len(acl))
    except OSError as error:
        if error.errno != errno.ENODATA:
            raise
        return b""
    return acl.raw[:size]


class PendingFile(File):
    """A new file that has a hidden name until commit(). It gets the access rules of a file that it replaces."""

    def __init__(self, settings: Settings, path: str, mode: str, **options: int) -> None:
        flags, connection = open_flags(mode), connect(settings)
        if not flags & (os.O_TRUNC | os.O_EXCL):
            raise ValueError(f"a transaction can only write whole files, not with mode {mode!r}")
        self._settings, self._replaces = settings, not flags & os.O_EXCL
        self._target = _namespace.follow_links(connection, path) if self._replaces else path
        if replaced := self._replaces and _replaced_file(connection, self._target):
            options["permissions"] = _OWNER_ACCESS
        hidden = posixpath.join(posixpath.dirname(self._target), f".{uuid.uuid4().hex}.tmp")
        super().__init__(settings, hidden, mode, **options)
        try:
            if replaced:
                self._take_over(replaced, _OWNER_ACCESS)  # an unpickled copy has to open it
        except BaseException:
            self._abandon()
            raise

    def _take_over(self, replaced: Attr, more_permissions: int = 0) -> None:
        """Copy the owner, the group, the ACL and the permission bits."""
        connection, path, own = connect(self._settings), self._target, self._raw.stat()
        changes = Changes(struct_size=sizeof(Changes), uid=replaced.uid, gid=replaced.gid)
        changes.mask = SET_UID * (own.uid != replaced.uid) | SET_GID * (own.gid != replaced.gid)
        try:
            if changes.mask:
                connection.call(path, lib.claudefs_setattr, own.ino, changes, None)
        except PermissionError as error:
            raise OSError(error.errno, "a transaction cannot keep the owner and group of this file", path) from None
        if (acl := _acl_of(connection, path, replaced.ino)) != _acl_of(connection, path, own.ino):
            if acl:
                connection.call(path, lib.claudefs_setxattr, own.ino, _ACL, acl, len(acl), 0)
            else:  # it has inherited the directory's default ACL
                connection.call(path, lib.claudefs_removexattr, own.ino, _ACL)
        changes.mask, changes.mode = SET_MODE, replaced.mode & 0o777 | more_permissions
        connection.call(path, lib.claudefs_setattr, own.ino, changes, None)

    def _abandon(self) -> None:
        with contextlib.suppress(OSError), limited(INTERRUPTED_CLOSE_S):
            self.discard()

    def commit(self) -> None:
        """Make the file durable, then give it its name atomically. A failure removes it."""
        try:
            self.close()
            connection = connect(self._settings)
            if replaced := self._replaces and _replaced_file(connection, self._target):
                self._take_over(replaced)
            _namespace.rename(connection, self.path, self._target, replace=self._replaces)
        except BaseException:
            self._abandon()
            raise

    def discard(self) -> None:
        """Remove the file."""
        with contextlib.suppress(OSError):
            self.close()
        _namespace.remove(connect(self._settings), self.path)


class Transaction(fsspec.transaction.Transaction):
    """Leaves no hidden file behind."""

    def complete(self, commit: bool = True) -> None:
        """End the transaction even if a file fails, and discard the files after that one."""
        try:
            super().complete(commit)
        finally:
            if self.fs:
                self.fs._intrans = False
            while self.files:
                with contextlib.suppress(OSError):
                    self.files.popleft().discard()
