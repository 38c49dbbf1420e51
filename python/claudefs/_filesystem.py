"""The fsspec file system. It caches no listings: the library's cache is coherent."""

import contextlib
import errno
import io
import os
import posixpath
import shutil
import stat
from collections.abc import Callable, Iterator, Mapping, Sequence
from ctypes import sizeof
from datetime import UTC, datetime
from glob import has_magic
from pathlib import Path
from typing import IO, Any, BinaryIO, Literal, TypedDict, cast

from fsspec import AbstractFileSystem
from fsspec.compression import compr
from fsspec.core import get_compression

from . import _abi, _batch, _namespace, _url
from ._abi import Attr, in_range, lib, os_error
from ._connection import Connection, Settings, add_wrapper, connect, disconnect
from ._file import BUFFER_BYTES, BufferedFile, File, open_flags
from ._router import Router
from ._transaction import PendingFile, Transaction
from ._url import StrPath, path_of
from ._volumes import VolumeMethods
from ._wrappers import CacheableFile, CompressedWriter

Paths = StrPath | list[StrPath]
Offsets = int | None | Sequence[int | None]
OnError = Literal["raise", "return", "omit"]
_TYPES = {stat.S_IFREG: "file", stat.S_IFDIR: "directory", stat.S_IFLNK: "link"}
_FSSPEC_OPTIONS = {"use_listings_cache", "listings_expiry_time", "max_paths", "asynchronous", "loop"}
_OPEN_OPTIONS = {"encoding", "errors", "newline", "block_size"}  # Hugging Face datasets passes them along
# Of other file systems. fsspec expects all other unknown arguments to be ignored.
_ACCESS_OPTIONS = {
    "acl",
    "gid",
    "group",
    "mode",
    "opener",
    "owner",
    "permission",
    "permissions",
    "uid",
    "umask",
    "user",
}


class Info(TypedDict):
    """The attributes of a path. Times are seconds since 1970."""

    name: str
    type: str
    size: int
    islink: bool
    mode: int
    uid: int
    gid: int
    ino: int
    nlink: int
    mtime: float
    created: float


def _describe(path: str, attr: Attr, islink: bool) -> Info:
    return Info(
        name=path,
        type=_TYPES.get(stat.S_IFMT(attr.mode), "other"),
        size=attr.size,
        islink=islink,
        mode=attr.mode,
        uid=attr.uid,
        gid=attr.gid,
        ino=attr.ino,
        nlink=attr.nlink,
        mtime=attr.mtime.sec + attr.mtime.nsec / 1e9,
        created=attr.btime.sec + attr.btime.nsec / 1e9,
    )


def _omit_inaccessible(error: OSError) -> None:
    if not isinstance(error, FileNotFoundError | NotADirectoryError | PermissionError):
        raise error


def _refuse_access_options(options: Mapping[str, object]) -> None:
    if names := sorted(
        name for name, value in options.items() if name.lower() in _ACCESS_OPTIONS and value is not None
    ):
        raise TypeError(f"this call does not support {', '.join(names)}: see chmod()")


def _permissions(mode: int) -> int:
    return stat.S_IMODE(in_range("mode", mode, 0, 0o177777))


def _check_write_mode(mode: object) -> None:
    if mode not in ("overwrite", "create"):
        raise ValueError(f"mode must be 'overwrite' or 'create', not {mode!r}")


def _check_results(results: list[_batch.Result], on_error: OnError) -> None:
    if on_error not in ("raise", "return", "omit"):
        raise ValueError(f"on_error must be 'raise', 'return' or 'omit', not {on_error!r}")
    if on_error == "raise":
        for result in results:
            _batch.unwrap(result)


class ClaudeFileSystem(VolumeMethods, AbstractFileSystem):
    """ClaudeFS through libclaudefs. Thread-safe; connects on first use in each process.

    Args:
        servers: ``HOST[:PORT][,HOST[:PORT]...]``. Default: $CLAUDEFS_SERVERS, or those of each URL.
        root: The directory that paths start at.
        read_only: Refuse changes with EROFS.
        tls_dir: The client's credentials. Default: $CLAUDEFS_TLS, or no TLS.
        timeout: Seconds without an answer after which a call raises TimeoutError. None waits.
        cache_bytes: The size of the cache in $TMPDIR. Default: half the free space, up to 16 GiB.
        local_reads: As root on a server's machine, read its disks directly.
        job: A label for `claudefs top --cluster`. Default: the Slurm job, pod or systemd unit.
        auto_mkdir: Create the parent directories of new files.
        glob_urls: See glob(). Set for a file system that fsspec makes from a URL.
    """

    protocol = "claudefs"
    root_marker = "/"
    transaction_type = Transaction

    def __new__(cls, servers: str | None = None, *_args: object, **options: object) -> "ClaudeFileSystem":  # noqa: PYI034
        """Return a Router if no servers are known, as in fsspec.generic."""
        if cls is ClaudeFileSystem and servers is None and not os.environ.get("CLAUDEFS_SERVERS"):
            return cast(ClaudeFileSystem, Router(None, **options))
        return cast(ClaudeFileSystem, super().__new__(cls))

    def __init__(
        self,
        servers: str | None = None,
        *,
        root: str = "/",
        read_only: bool = False,
        tls_dir: StrPath | None = None,
        timeout: float | None = 120,
        cache_bytes: int | None = None,
        local_reads: bool = True,
        job: str | None = None,
        auto_mkdir: bool = True,
        glob_urls: bool = False,
        **kwargs: object,
    ) -> None:
        if unknown := kwargs.keys() - _FSSPEC_OPTIONS - _OPEN_OPTIONS:
            raise TypeError(f"unknown claudefs option: {', '.join(sorted(unknown))}")
        super().__init__(**kwargs)
        tls_dir = tls_dir or os.environ.get("CLAUDEFS_TLS")
        self.auto_mkdir, self.glob_urls = auto_mkdir, glob_urls
        self.settings = Settings(
            servers=servers or os.environ.get("CLAUDEFS_SERVERS", ""),
            root=path_of(root),
            read_only=read_only,
            tls_dir=os.path.abspath(tls_dir) if tls_dir else None,
            timeout=timeout,
            cache_bytes=cache_bytes,
            local_reads=local_reads,
            job=job,
        )
        self.__dict__["_strip_protocol"] = self._strip_own  # so that inherited methods check the servers too

    @property
    def _connection(self) -> Connection:
        return connect(self.settings)

    @classmethod
    def _strip_protocol(cls, path: Paths) -> str | list[str]:
        return [_url.strip(each) for each in path] if isinstance(path, list) else _url.strip(path)

    def _strip_own(self, path: Paths) -> str | list[str]:
        return [self._path(each) for each in path] if isinstance(path, list) else self._path(path)

    @staticmethod
    def _get_kwargs_from_urls(path: str) -> dict[str, str | bool]:
        servers, _ = _url.split(path)
        return {"servers": servers, "glob_urls": True} if servers else {}

    def unstrip_protocol(self, name: str) -> str:
        """Return the URL of a path, with the servers."""
        servers, path = _url.split(name)
        return f"{_url.SCHEME}{servers or self.settings.servers}{path}"

    # Attributes and listings

    def info(self, path: StrPath, **kwargs: object) -> Info:
        """Return the attributes of a path, or of the target of a symbolic link."""
        path = self._path(path)
        attr = _namespace.resolve(self._connection, path, follow=False)
        islink = stat.S_ISLNK(attr.mode)
        target = _namespace.find(self._connection, path) if islink else None
        return _describe(path, target or attr, islink)

    def ls(self, path: StrPath, detail: bool = True, **kwargs: object) -> list[Info] | list[str]:
        """List a directory, sorted. A link has the attributes of its target, or else the type "link"."""
        path = self._path(path)
        if (own := self.info(path))["type"] != "directory":
            return [own] if detail else [path]
        entries = dict(_namespace.list_directory(self._connection, path, attrs=detail))
        if not detail:
            return sorted(entries)
        return [info for child in sorted(entries) if (info := self._describe_entry(child, entries[child].attr))]

    def _describe_entry(self, path: str, listed: Attr) -> Info | None:
        attr = listed if listed.ino else _namespace.find(self._connection, path, follow=False)
        if not attr:
            return None
        islink = stat.S_ISLNK(attr.mode)
        with contextlib.suppress(PermissionError):
            attr = (islink and _namespace.find(self._connection, path)) or attr
        return _describe(path, attr, islink)

    def walk(
        self,
        path: StrPath,
        maxdepth: int | None = None,
        topdown: bool = True,
        on_error: str | Callable[[OSError], None] = _omit_inaccessible,
        *,
        followlinks: bool = True,
        **kwargs: object,
    ) -> Iterator[tuple[str, list[str] | dict[str, Info], list[str] | dict[str, Info]]]:
        """As os.walk(), but links are followed by default, unless they form a cycle.

        An outage raises an error instead of shortening the result.
        """
        if maxdepth is not None and maxdepth < 1:
            raise ValueError("maxdepth must be at least 1")

        def visit(
            top: str, ancestors: frozenset[int]
        ) -> Iterator[tuple[str, list[str] | dict[str, Info], list[str] | dict[str, Info]]]:
            try:
                if (ino := self.info(top)["ino"]) in ancestors:
                    return
                directories, files = self._classify(top, followlinks)
            except OSError as error:
                if on_error == "raise":
                    raise
                if callable(on_error):
                    on_error(error)
                return
            names = directories if kwargs.get("detail") else list(directories)
            result = top, names, files if kwargs.get("detail") else list(files)
            if topdown:
                yield result
            for name in names if len(ancestors) + 1 != maxdepth else ():
                yield from visit(posixpath.join(top, name), ancestors | {ino})
            if not topdown:
                yield result

        return visit(self._path(path), frozenset())

    def _classify(self, path: str, followlinks: bool) -> tuple[dict[str, Info], dict[str, Info]]:
        """Return the subdirectories and the other entries. A file is its own entry, named ""."""
        directories: dict[str, Info] = {}
        files: dict[str, Info] = {}
        for info in cast(list[Info], self.ls(path)):
            if info["type"] == "link" and followlinks:
                _namespace.warn_dangling(info["name"])
            descends = info["type"] == "directory" and (followlinks or not info["islink"])
            (directories if descends else files)["" if info["name"] == path else posixpath.basename(info["name"])] = (
                info
            )
        return directories, files

    def glob(self, path: StrPath, *args: object, **kwargs: object) -> list[str] | dict[str, Info]:
        """Return the matching paths, or with ``detail`` their attributes.

        With ``glob_urls`` the keys of those are URLs, if the pattern is one or was cut from one by
        fsspec. Hugging Face datasets would otherwise put the scheme before each path, and lose the servers.
        """
        found: list[str] | dict[str, Info] = super().glob(os.fspath(path), *args, **kwargs)
        if self.glob_urls and isinstance(found, dict) and _url.split(path)[0]:
            return {self.unstrip_protocol(name): info for name, info in found.items()}
        return found

    def _mode(self, path: StrPath, *, follow: bool = True) -> int:
        """Return 0 for a missing path. fsspec's own tests of existence also swallow timeouts and Ctrl-C."""
        attr = _namespace.find(self._connection, self._path(path), follow=follow)
        return attr.mode if attr else 0

    def exists(self, path: StrPath, **kwargs: object) -> bool:
        """Return whether a path exists. Raises OSError if that is unknown."""
        return bool(self._mode(path))

    def lexists(self, path: StrPath, **kwargs: object) -> bool:
        """As exists(), but true for a dangling symbolic link."""
        return bool(self._mode(path, follow=False))

    def isfile(self, path: StrPath) -> bool:
        """Return whether a path leads to a regular file."""
        return stat.S_ISREG(self._mode(path))

    def isdir(self, path: StrPath) -> bool:
        """Return whether a path leads to a directory."""
        return stat.S_ISDIR(self._mode(path))

    def created(self, path: StrPath) -> datetime:
        """Return the time of creation."""
        return datetime.fromtimestamp(self.info(path)["created"], UTC)

    def modified(self, path: StrPath) -> datetime:
        """Return the time of the last write."""
        return datetime.fromtimestamp(self.info(path)["mtime"], UTC)

    # Changes

    def mkdir(self, path: StrPath, create_parents: bool = True, *, mode: int = 0o777, **kwargs: object) -> None:
        """Create a directory, which must not exist. ``mode``, less the umask, does not apply to parents."""
        _refuse_access_options(kwargs)
        path, mode = self._path(path), _permissions(mode)
        if create_parents and not self.exists(parent := posixpath.dirname(path)):
            _namespace.ensure_directory(self._connection, parent)
        _namespace.make_directory(self._connection, path, mode)

    def makedirs(self, path: StrPath, exist_ok: bool = False, *, mode: int = 0o777) -> None:
        """As os.makedirs()."""
        if not (exist_ok and self.isdir(path)):
            try:
                self.mkdir(path, mode=mode)
            except FileExistsError:
                if not (exist_ok and self.isdir(path)):
                    raise

    def chmod(self, path: StrPath, mode: int) -> None:
        """As os.chmod()."""
        changes = _abi.Changes(struct_size=sizeof(_abi.Changes), mask=_abi.SET_MODE, mode=_permissions(mode))
        self._call_on(path, lib.claudefs_setattr, changes, None)

    def symlink(self, target: StrPath, path: StrPath) -> None:
        """As os.symlink(). A relative target starts at the link's directory, and works on mounts too."""
        text = self._path(target) if _url.split(target)[0] else os.fsdecode(target)
        _namespace.make_link(self._connection, text, self._path(path))

    def disconnect(self) -> None:
        """Flush the open files, and end this process's session. The next use connects again.

        File systems with the same options share a session. Raises OSError if data was not stored, or
        with EBUSY if another thread is in a call. Text and compression wrappers are not thread-safe, so
        they keep their buffers if there are other threads.
        """
        disconnect(self.settings)

    def _make_parent(self, path: str) -> None:
        if self.auto_mkdir and not self.exists(parent := posixpath.dirname(path)):
            self.makedirs(parent, exist_ok=True)

    def rmdir(self, path: StrPath) -> None:
        """Remove an empty directory."""
        _namespace.remove(self._connection, self._path(path), directory=True)

    def rm_file(self, path: StrPath) -> None:
        """Remove a file or a symbolic link."""
        _namespace.remove(self._connection, self._path(path))

    def _is_pattern(self, path: StrPath) -> bool:
        return has_magic(self._path(path)) and not self.lexists(path)

    def _expand(self, paths: Paths, *, followlinks: bool = False) -> list[str]:
        """As expand_path(), but an existing name such as "a[1]" stands for itself."""
        found: set[str] = set()
        given = [paths] if isinstance(paths, str | os.PathLike) else paths
        for path in map(self._path, given):
            found.update(self.glob(path, followlinks=followlinks) if self._is_pattern(path) else [path])
        if given and not found:
            raise os_error(errno.ENOENT, str(paths))
        return sorted(found)

    def rm(self, path: Paths, recursive: bool = False, maxdepth: int | None = None) -> None:
        """Remove files, patterns or trees. With ``maxdepth``, directories that still have entries stay."""
        for top in reversed(self._expand(path)):
            if not recursive:
                self.rm_file(top)
            elif maxdepth is None:
                _namespace.remove_tree(self._connection, top)
            else:
                self._rm_levels(top, in_range("maxdepth", maxdepth, 1))

    def _rm_levels(self, path: str, levels: int) -> None:
        if not stat.S_ISDIR(self._mode(path, follow=False)):
            self.rm_file(path)
            return
        for child, _ in _namespace.list_directory(self._connection, path) if levels else ():
            self._rm_levels(child, levels - 1)
        if not self.ls(path, detail=False):
            self.rmdir(path)

    def mv(
        self, path1: Paths, path2: Paths, recursive: bool = False, maxdepth: int | None = None, **kwargs: object
    ) -> None:
        """Move files or trees as mv(1) does. Each rename is atomic, and fails with EXDEV between volumes."""
        _refuse_access_options(kwargs)
        if maxdepth is not None:
            raise ValueError("mv moves whole trees: maxdepth is not supported")
        sources = [self._path(each) for each in path1] if isinstance(path1, list) else self._expand(path1)
        if isinstance(path2, list):
            targets = [self._path(each) for each in path2]
        elif sources == [self._path(path2)]:
            return
        elif len(sources) != 1 or os.fspath(path2).endswith("/") or self.isdir(path2):
            targets = [posixpath.join(self._path(path2), posixpath.basename(source)) for source in sources]
        else:
            targets = [self._path(path2)]
        if not len(sources) == len(targets) == len(set(targets)):
            raise ValueError("mv needs one distinct target for each source")
        for source, target in zip(sources, targets):
            self._move(source, target)

    def _move(self, source: str, target: str) -> None:
        _namespace.resolve(self._connection, source, follow=False)  # before it creates directories
        self._make_parent(target)
        _namespace.rename(self._connection, source, target)

    def cp_file(self, path1: StrPath, path2: StrPath, **kwargs: object) -> None:
        """Copy a file durably. The servers share its data."""
        _refuse_access_options(kwargs)
        if self.isdir(path1):
            self.makedirs(path2, exist_ok=True)
            return
        with File(self.settings, self._path(path1), "rb") as source:
            self._make_parent(self._path(path2))
            with File(self.settings, self._path(path2), "r+b" if self.exists(path2) else "wb") as target:
                target.copy_from(source)

    def touch(self, path: StrPath, truncate: bool = True, *, mode: int = 0o666, **kwargs: object) -> None:
        """Create an empty file with ``mode``. Without ``truncate``, an existing one only gets new times."""
        _refuse_access_options(kwargs)
        if truncate or not self.exists(path):
            self.open(path, "wb" if truncate else "ab", permissions=mode).close()
        else:
            changes = _abi.Changes(struct_size=sizeof(_abi.Changes), mask=_abi.SET_ATIME_NOW | _abi.SET_MTIME_NOW)
            self._call_on(path, lib.claudefs_setattr, changes, None)

    # Content

    def open(
        self,
        path: StrPath,
        mode: str = "rb",
        block_size: int | Literal["default"] | None = None,
        cache_options: object = None,
        compression: str | None = None,
        *args: object,
        buffering: int = -1,
        **kwargs: object,
    ) -> IO[Any]:
        """Open a file. The mode "rb" gives a BufferedFile, other binary modes a File.

        With a ``block_size`` of 0 both are an unbuffered File. ``permissions`` is the mode of a new file.
        ``buffering`` is as for the built-in open(), but ``block_size`` takes precedence as the size.
        """
        if buffering == 0 and "b" not in mode:
            raise ValueError("can't have unbuffered text I/O")
        if block_size is None and (buffering == 0 or buffering > 1):
            block_size = buffering
        kwargs.pop("cache_type", None)
        compression = get_compression(self._path(path), compression)
        if compression and "b" in mode and "r" not in mode:
            file = super().open(path, mode, block_size, cache_options, None, *args, **kwargs)
            stream: object = CompressedWriter(compr[compression](file, mode=mode[0]), file)
        else:
            stream = super().open(path, mode, block_size, cache_options, compression, *args, **kwargs)
        if compression and isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(write_through=True)  # the garbage collector may close the compressor first
        if buffering == 1 and isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(line_buffering=True)
        if isinstance(stream, io.IOBase) and not isinstance(stream, File) and stream.writable():
            add_wrapper(self.settings, stream)
        return cast(IO[Any], stream)

    def _open(
        self,
        path: str,
        mode: str = "rb",
        block_size: int | Literal["default"] | None = None,
        autocommit: bool = True,
        *,
        permissions: int = 0o666,
        **kwargs: object,
    ) -> File | BufferedFile | CacheableFile:
        _refuse_access_options(kwargs)
        path, permissions = self._path(path), _permissions(permissions)
        size = BUFFER_BYTES if block_size is None or block_size == "default" else in_range("block_size", block_size)
        if mode == "rb":
            file = File(self.settings, path, mode)
            if "cache_type" in kwargs:  # from a caching file system, which does not call open()
                return CacheableFile(self, file, block_size)
            return BufferedFile(file, size) if size else file
        if open_flags(mode) & os.O_CREAT:
            self._make_parent(path)
        return (File if autocommit else PendingFile)(
            self.settings, path, mode, buffer_bytes=size, permissions=permissions
        )

    def put_file(self, lpath: StrPath, rpath: StrPath, *args: object, **kwargs: object) -> None:
        """Copy one local file durably."""
        _check_write_mode(kwargs.get("mode", "overwrite"))
        super().put_file(lpath, rpath, *args, **kwargs)

    def pipe_file(
        self, path: StrPath, value: bytes, mode: Literal["overwrite", "create"] = "overwrite", **kwargs: object
    ) -> None:
        """Write a file durably. With the mode "create" it must not exist."""
        _check_write_mode(mode)
        view = memoryview(value)  # a wrong type must fail before the file is truncated
        with self.open(path, "xb" if mode == "create" else "wb", **cast(dict[str, Any], kwargs)) as file:
            file.write(view if view.c_contiguous else view.tobytes())

    def cat_file(self, path: StrPath, start: int | None = None, end: int | None = None, **kwargs: object) -> bytes:
        """Return the content of a file, or a slice of it."""
        return _batch.unwrap(self.cat_ranges([path], [start], [end])[0])

    def cat(
        self,
        path: Paths,
        recursive: bool = False,
        on_error: OnError = "raise",
        start: int | None = None,
        end: int | None = None,
        **kwargs: object,
    ) -> bytes | dict[str, _batch.Result]:
        """Return the content of a file, or a dictionary for a list, pattern or tree. Reads in batches."""
        paths = self._expand(path, followlinks=True)
        if recursive:
            paths = [file for top in paths for file in (self.find(top, **kwargs) if self.isdir(top) else [top])]
        if isinstance(path, str | os.PathLike) and paths == [self._path(path)]:
            return self.cat_file(path, start, end)
        results = self.cat_ranges(paths, start, end, on_error=on_error)
        return {name: data for name, data in zip(paths, results) if on_error != "omit" or isinstance(data, bytes)}

    def cat_ranges(
        self,
        paths: Sequence[StrPath],
        starts: Offsets,
        ends: Offsets,
        max_gap: int | None = None,
        on_error: OnError = "return",
        **kwargs: object,
    ) -> list[_batch.Result]:
        """Return slices of files, in order. Reads in batches, so it merges nothing and ignores ``max_gap``."""
        if isinstance(paths, str):
            raise TypeError("paths must be a list")
        names = [self._path(path) for path in paths]
        if starts is None and ends is None:
            results = _batch.read_files(self._connection, names)
        else:
            starts = starts if isinstance(starts, Sequence) else [starts] * len(names)
            ends = ends if isinstance(ends, Sequence) else [ends] * len(names)
            if not len(names) == len(starts) == len(ends):
                raise ValueError("paths, starts and ends must have the same length")
            results = _batch.read_ranges(self._connection, list(map(_batch.Range, names, starts, ends)))
        _check_results(results, on_error)
        return results

    def get(self, rpath: Paths, lpath: Paths, *args: object, **kwargs: object) -> None:
        """Copy files, patterns or trees to the local file system. Reads small files in batches."""
        deferred: list[tuple[str, Path]] = []
        super().get(rpath, lpath, *args, _deferred=deferred, **kwargs)
        self._download(deferred)

    def get_file(
        self,
        rpath: StrPath,
        lpath: StrPath | BinaryIO,
        *args: object,
        _deferred: list[tuple[str, Path]] | None = None,
        **kwargs: object,
    ) -> None:
        """Copy one file to the local file system."""
        _refuse_access_options(kwargs)
        if not isinstance(lpath, str | os.PathLike):
            with self.open(rpath) as source:
                shutil.copyfileobj(source, lpath, self.blocksize)
        elif _deferred is None:
            super().get_file(rpath, lpath, *args, **kwargs)
        else:
            _deferred.append((self._path(rpath), Path(lpath)))
            if len(_deferred) == _batch.FILES_PER_CALL:
                self._download(_deferred)
                _deferred.clear()

    def _download(self, pairs: list[tuple[str, Path]]) -> None:
        for (remote, local), data in zip(pairs, _batch.read_small(self._connection, [path for path, _ in pairs])):
            local.parent.mkdir(parents=True, exist_ok=True)
            if isinstance(data, bytes):
                local.write_bytes(data)
            else:  # a large file, a directory or an error
                self.get_file(remote, local)
