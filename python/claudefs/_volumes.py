"""Snapshots, clones, quotas and totals, with the rules of the claudefs command."""

import posixpath
from collections.abc import Callable
from dataclasses import dataclass

from . import _abi, _namespace
from ._abi import in_range, lib
from ._connection import Settings, connect
from ._url import StrPath, path_on

_ID_MAX = 2**32 - 2


@dataclass(frozen=True)
class Totals:
    """What is below a directory. Bytes are allocated ones."""

    bytes: int
    files: int
    directories: int


@dataclass(frozen=True)
class Quota:
    """Usage and limits. A limit of 0 means none."""

    bytes: int
    inodes: int
    limit_bytes: int
    limit_inodes: int


def _snapshot_path(path: str, name: str) -> str:
    if name in ("", ".", "..") or "/" in name:
        raise ValueError(f"a snapshot name must be one path component, not {name!r}")
    return posixpath.join(path, ".snap", name)


def _quota_subject(user: int | None, group: int | None) -> tuple[int, int]:
    if user is not None and group is not None:
        raise ValueError("a quota is for a user or for a group, not both")
    if user is not None:
        return _abi.QUOTA_USER, in_range("user", user, 0, _ID_MAX)
    if group is not None:
        return _abi.QUOTA_GROUP, in_range("group", group, 0, _ID_MAX)
    return _abi.QUOTA_DIRECTORY, 0


class VolumeMethods:
    """The methods of ClaudeFileSystem that fsspec has no names for."""

    settings: Settings

    def _path(self, url: StrPath) -> str:
        return path_on(self.settings.servers, url)

    def _call_on(self, path: StrPath, function: Callable[..., int], *args: object) -> None:
        connection, path = connect(self.settings), self._path(path)
        connection.call(path, function, _namespace.resolve(connection, path).ino, *args)

    def snapshot(self, path: StrPath, name: str) -> str:
        """Take a snapshot of a directory, and return the snapshot's path."""
        snapshot = _snapshot_path(self._path(path), name)
        _namespace.make_directory(connect(self.settings), snapshot)
        return snapshot

    def snapshots(self, path: StrPath) -> list[str]:
        """Return the sorted names of a directory's snapshots."""
        entries = _namespace.list_directory(connect(self.settings), posixpath.join(self._path(path), ".snap"))
        return sorted(posixpath.basename(snapshot) for snapshot, _ in entries)

    def rm_snapshot(self, path: StrPath, name: str) -> None:
        """Delete a snapshot of a directory."""
        _namespace.remove(connect(self.settings), _snapshot_path(self._path(path), name), directory=True)

    def clone(self, source: StrPath, target: StrPath) -> None:
        """Copy a file or tree atomically, sharing its data. ``target`` must not exist."""
        connection, target = connect(self.settings), self._path(target)
        ino = _namespace.resolve(connection, self._path(source)).ino
        connection.call(target, lib.claudefs_clone, ino, *_namespace.entry_of(connection, target))

    def totals(self, path: StrPath) -> Totals:
        """Return what ``claudefs du`` shows, without walking the tree."""
        totals = _abi.Totals()
        self._call_on(path, lib.claudefs_get_totals, totals)
        return Totals(totals.bytes, totals.files, totals.directories)

    def quota(self, path: StrPath, *, user: int | None = None, group: int | None = None) -> Quota:
        """Return the quota of a directory, or that of a user or group in its volume."""
        quota = _abi.Quota()
        self._call_on(path, lib.claudefs_get_quota, *_quota_subject(user, group), quota)
        return Quota(quota.bytes, quota.inodes, quota.limit_bytes, quota.limit_inodes)

    def set_quota(
        self,
        path: StrPath,
        *,
        limit_bytes: int | None = None,
        limit_inodes: int | None = None,
        user: int | None = None,
        group: int | None = None,
    ) -> None:
        """Set limits, as root. None leaves a limit unchanged, and 0 removes it."""
        limits = [_abi.QUOTA_KEEP if n is None else in_range("a limit", n) for n in (limit_bytes, limit_inodes)]
        self._call_on(path, lib.claudefs_set_quota, *_quota_subject(user, group), *limits)
