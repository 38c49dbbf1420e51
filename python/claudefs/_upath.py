"""universal_pathlib's class for claudefs URLs. Only its entry point imports this module."""

import errno
import os
from typing import Self

from upath import UPath

from . import _namespace, _url
from ._abi import os_error
from ._connection import connect


class ClaudePath(UPath):
    """A path whose string keeps the servers, and whose methods honour modes."""

    __slots__ = ()

    def __str__(self) -> str:
        text: str = super().__str__()
        if not text.startswith(f"{_url.SCHEME}/"):
            return text
        return f"{_url.SCHEME}{self.storage_options.get('servers') or ''}{text.removeprefix(_url.SCHEME)}"

    @property
    def path(self) -> str:
        """The path on the servers."""
        return _url.path_of(super().path)

    def touch(self, mode: int = 0o666, exist_ok: bool = True) -> None:
        """Create the file, or set its times."""
        if exist_ok:
            self.fs.touch(self.path, truncate=False, mode=mode)
        else:
            self.fs.open(self.path, "xb", permissions=mode).close()

    def chmod(self, mode: int, *, follow_symlinks: bool = True) -> None:
        """Set the permissions."""
        if not follow_symlinks and self.is_symlink():
            raise os_error(errno.EOPNOTSUPP, self.path)
        self.fs.chmod(self.path, mode)

    def unlink(self, missing_ok: bool = False) -> None:
        """Remove a file or a symbolic link."""
        try:
            self.fs.rm_file(self.path)
        except FileNotFoundError:
            if not missing_ok:
                raise

    def replace(self, target: object) -> Self:
        """Rename atomically to a URL or an absolute path on the same servers, and return the new path."""
        if not (text := str(target)).startswith(("/", _url.SCHEME)):
            raise ValueError(f"the target must be a claudefs URL or an absolute path, not {text!r}")
        settings = self.fs.settings
        if isinstance(target, ClaudePath) and target.fs.settings.root != settings.root:
            raise os_error(errno.EXDEV, text)
        path = _url.path_on(settings.servers, text)
        _namespace.rename(connect(settings), self.path, path)
        replaced: Self = self.with_segments(path)
        return replaced

    def symlink_to(self, target: object, target_is_directory: bool = False) -> None:
        """Make this path a symbolic link."""
        self.fs.symlink(target if isinstance(target, os.PathLike) else str(target), self.path)
