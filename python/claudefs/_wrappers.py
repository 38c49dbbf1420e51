"""File objects for fsspec's compression and block cache."""

from __future__ import annotations

import io
from typing import IO, TYPE_CHECKING, Any

from fsspec import AbstractFileSystem
from fsspec.spec import AbstractBufferedFile

from ._file import File

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer

# A GzipFile that is garbage itself loses its buffer, so these stay reachable until they are closed.
_open_compressors: set[IO[bytes]] = set()


class CompressedWriter(io.BufferedIOBase):
    """A compressor and its file. By itself, it would neither flush nor close the file, and so hide errors."""

    def __init__(self, stream: IO[bytes], file: File) -> None:
        self._stream, self._file = stream, file
        _open_compressors.add(stream)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)

    def writable(self) -> bool:
        """Return True."""
        return True

    def seekable(self) -> bool:
        """Return whether the compressor can seek."""
        return self._stream.seekable()

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        """Seek in the uncompressed data."""
        return self._stream.seek(offset, whence)

    def tell(self) -> int:
        """Return the position in the uncompressed data."""
        return self._stream.tell()

    def write(self, data: ReadableBuffer) -> int:
        """Compress ``data``."""
        return self._stream.write(data)

    def flush(self) -> None:
        """Make durable what the compressor has put out."""
        if not self._stream.closed:
            self._stream.flush()
        if self.closed or not self._file.closed:
            self._file.flush()

    def close(self) -> None:
        """End the stream, and close the file. Raises OSError if data was not stored."""
        try:
            with self._file:
                self._stream.close()
        finally:
            _open_compressors.discard(self._stream)
            super().close()

    def __del__(self) -> None:
        """Unlike that of io.IOBase, this reports errors."""
        if not self.closed:
            self.close()


class CacheableFile(AbstractBufferedFile):
    """A reader whose ``cache`` can be replaced, as fsspec's blockcache does."""

    def __init__(self, fs: AbstractFileSystem, file: File, block_size: int | str | None) -> None:
        self._file = file
        super().__init__(fs, file.path, block_size=block_size or "default", cache_type="none")

    def _fetch_range(self, start: int, end: int) -> bytes:
        self._file.seek(start)
        return self._file.read(max(min(end, self.size) - start, 0))

    def close(self) -> None:
        """Close the file."""
        self._file.close()
        super().close()
