"""The file system that fsspec.generic gets, which asks for one without naming servers."""

import os
import posixpath
import shutil
import warnings
from collections.abc import Callable, Sequence
from typing import Any

import fsspec
from fsspec import AbstractFileSystem

from . import _url
from ._url import StrPath

Urls = StrPath | Sequence[StrPath]
_COPY_BYTES = 4 << 20
_FORWARDED = (
    "_open cat_file chmod created exists get_file isdir isfile lexists makedirs mkdir modified mv open pipe_file "
    "rm_file rmdir touch"
)


class _BeyondLink(str):
    """A URL that find() has reached through a linked directory. rsync() must not delete it."""


def _as_list(urls: Urls) -> list[StrPath]:
    return [urls] if isinstance(urls, str | os.PathLike) else list(urls)


class Router(AbstractFileSystem):
    """Passes each call to the ClaudeFileSystem of its URL. All paths are URLs, also in results."""

    protocol = "claudefs"

    def __init__(self, servers: None = None, **options: object) -> None:
        super().__init__(servers)
        self._options = options

    def _of(self, url: StrPath) -> AbstractFileSystem:
        return fsspec.get_filesystem_class(self.protocol)(_url.split(url)[0], **self._options)

    @classmethod
    def _strip_protocol(cls, path: Urls) -> str | list[str]:
        if not isinstance(path, str | os.PathLike):
            return [str(cls._strip_protocol(each)) for each in path]
        servers, name = _url.split(path)
        return f"{_url.SCHEME}{servers}{name}"

    @classmethod
    def _parent(cls, path: StrPath) -> str:
        servers, name = _url.split(path)
        return f"{_url.SCHEME}{servers}{posixpath.dirname(name)}"

    def _named(self, url: StrPath, info: dict[str, Any]) -> dict[str, Any]:
        return {**info, "name": self._of(url).unstrip_protocol(info["name"])}

    def info(self, path: StrPath, **kwargs: object) -> dict[str, Any]:
        """Return the attributes of a URL."""
        return self._named(path, self._of(path).info(path, **kwargs))

    def ls(self, path: StrPath, detail: bool = True, **kwargs: object) -> list[dict[str, Any]] | list[str]:
        """List a directory."""
        entries = [self._named(path, info) for info in self._of(path).ls(path, **kwargs)]
        return entries if detail else [info["name"] for info in entries]

    def find(
        self, path: StrPath, maxdepth: int | None = None, withdirs: bool = False, detail: bool = False, **kwargs: object
    ) -> dict[str, dict[str, Any]] | list[str]:
        """List a tree."""
        found = self._of(path).find(path, maxdepth, withdirs, detail=True, **kwargs)
        infos = {info["name"]: info for info in (self._named(path, info) for info in found.values())}
        links = tuple(
            f"{url}/" for url, info in infos.items() if info.get("islink") and url != self._strip_protocol(path)
        )
        infos = {_BeyondLink(url) if url.startswith(links) else url: info for url, info in infos.items()}
        return infos if detail else list(infos)

    def walk(self, path: StrPath, *args: object, **kwargs: object) -> object:
        """As ClaudeFileSystem.walk()."""
        fs = self._of(path)
        return ((fs.unstrip_protocol(top), *entries) for top, *entries in fs.walk(path, *args, **kwargs))

    def rm(self, path: Urls, *args: object, **kwargs: object) -> None:
        """Remove files, patterns or trees."""
        for url in _as_list(path):
            if isinstance(url, _BeyondLink):
                warnings.warn(f"not removing {url!r}, which is in a linked directory", RuntimeWarning, stacklevel=2)
            else:
                self._of(url).rm(url, *args, **kwargs)

    def put_file(self, lpath: StrPath, rpath: StrPath, *args: object, **kwargs: object) -> None:
        """Copy one local file durably."""
        self._of(rpath).put_file(lpath, rpath, *args, **kwargs)

    def copy(self, path1: Urls, path2: Urls, *args: object, **kwargs: object) -> None:
        """Copy files, also between clusters. rsync() passes tuples."""
        sources, targets = (list(urls) if isinstance(urls, tuple) else urls for urls in (path1, path2))
        super().copy(sources, targets, *args, **kwargs)

    def cp_file(self, path1: StrPath, path2: StrPath, **kwargs: object) -> None:
        """Copy a file durably."""
        source, target = self._of(path1), self._of(path2)
        if _url.share_a_server(source.settings.servers, target.settings.servers):
            source.cp_file(path1, path2, **kwargs)
        elif source.isdir(path1):
            target.makedirs(path2, exist_ok=True)
        elif target.exists(path2) and _identity(source.info(path1)) == _identity(target.info(path2)):
            raise shutil.SameFileError(f"{path1!r} and {path2!r} are the same file")
        else:
            with source.open(path1) as reader, target.open(path2, "wb", **kwargs) as writer:
                shutil.copyfileobj(reader, writer, _COPY_BYTES)


def _identity(info: dict[str, Any]) -> tuple[int, float]:
    """Two lists of servers may lead to one cluster."""
    return info["ino"], info["created"]


def _forward(name: str) -> Callable[..., object]:
    def method(self: Router, path: StrPath, *args: object, **kwargs: object) -> object:
        return getattr(self._of(path), name)(path, *args, **kwargs)

    return method


for _name in _FORWARDED.split():
    setattr(Router, _name, _forward(_name))
