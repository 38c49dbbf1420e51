"""Datasets with one sample in each file. Each DataLoader worker makes its own read-only connection."""

import errno
import posixpath
import random
from collections.abc import Callable, Iterable, Iterator, Sequence
from fnmatch import fnmatchcase
from typing import Generic, TypeVar, Unpack, cast

import torch
from torch.utils.data import Dataset, IterableDataset, get_worker_info

from .. import _batch, _namespace, _url
from .._abi import in_range
from .._connection import Options, connect
from .._filesystem import ClaudeFileSystem

Sample = TypeVar("Sample")


def _list_files(fs: ClaudeFileSystem, top: str, pattern: str) -> list[str]:
    files = _namespace.regular_files(connect(fs.settings), top)
    return sorted(path for path in files if fnmatchcase(path.rpartition("/")[2], pattern))


class FileDataset(Dataset[Sample], Generic[Sample]):
    """The files below a directory, in the order of their paths. A DataLoader reads each batch at once.

    Args:
        url: ``claudefs://HOST/DIRECTORY``.
        transform: Makes a sample from a path and its content. By default the sample is the content.
        pattern: A shell pattern that selects files by their last component.
        paths: The files, relative to the directory, to use instead of listing it.
        options: Those of ClaudeFileSystem.
    """

    def __init__(
        self,
        url: str,
        transform: Callable[[str, bytes], Sample] | None = None,
        *,
        pattern: str = "*",
        paths: Iterable[str] | None = None,
        **options: Unpack[Options],
    ) -> None:
        if isinstance(paths, str):
            raise TypeError("paths must be a list")
        servers, top = _url.split(url)
        options.setdefault("read_only", True)
        fs = ClaudeFileSystem(servers, **options)
        self._settings, self.transform = fs.settings, transform
        self.paths = _list_files(fs, top, pattern) if paths is None else [posixpath.join(top, p) for p in paths]
        if not self.paths:
            raise FileNotFoundError(errno.ENOENT, f"no file matches {pattern!r}", url)

    def __len__(self) -> int:
        return len(self.paths)

    def __getitem__(self, index: int) -> Sample:
        return self.__getitems__([index])[0]

    def __getitems__(self, indices: Sequence[int]) -> list[Sample]:
        """Return the samples of a batch."""
        paths = [self.paths[index] for index in indices]
        contents = list(map(_batch.unwrap, _batch.read_files(connect(self._settings), paths)))
        if self.transform is None:
            return cast(list[Sample], contents)
        return [self.transform(path, content) for path, content in zip(paths, contents)]


class ShardedDataset(IterableDataset[Sample], Generic[Sample]):
    """Divides a FileDataset among ranks and their DataLoader workers. Each sample goes to one of them.

    Args:
        files: The same dataset on every rank.
        shuffle: Use another order in each epoch; see set_epoch().
        seed: Of that order; the same on every rank.
        drop_last: Leave out up to ``world_size - 1`` samples, so that all ranks get equally many.
        read_ahead: How many files a worker reads at once, and holds in memory.
        rank, world_size: By default those of the default process group, or 0 and 1.
    """

    def __init__(
        self,
        files: FileDataset[Sample],
        *,
        shuffle: bool = False,
        seed: int = 0,
        drop_last: bool = False,
        read_ahead: int = _batch.FILES_PER_CALL,
        rank: int | None = None,
        world_size: int | None = None,
    ) -> None:
        if not isinstance(files, FileDataset):
            raise TypeError(f"files must be a FileDataset, not {type(files).__name__}")
        if (rank is None) != (world_size is None):
            raise ValueError("give both rank and world_size, or neither")
        if rank is None or world_size is None:
            grouped = torch.distributed.is_available() and torch.distributed.is_initialized()
            rank, world_size = (torch.distributed.get_rank(), torch.distributed.get_world_size()) if grouped else (0, 1)
        self.files, self.shuffle, self.seed, self.drop_last = files, shuffle, seed, drop_last
        self.read_ahead = in_range("read_ahead", read_ahead, 1)
        self.world_size = in_range("world_size", world_size, 1)
        self.rank = in_range("rank", rank, 0, world_size - 1)
        self._epoch = torch.zeros((), dtype=torch.int64, device="cpu").share_memory_()

    def set_epoch(self, epoch: int) -> None:
        """Choose the order of the next iteration, also in persistent workers."""
        self._epoch.fill_(in_range("epoch", epoch))

    def _positions(self) -> range:
        total = len(self.files)
        return range(self.rank, total - total % self.world_size if self.drop_last else total, self.world_size)

    def __len__(self) -> int:
        """Return the number of samples of this rank."""
        return len(self._positions())

    def __iter__(self) -> Iterator[Sample]:
        order, positions = list(range(len(self.files))), self._positions()
        if self.shuffle:
            random.Random(f"{self.seed}/{int(self._epoch)}").shuffle(order)
        if worker := get_worker_info():
            positions = positions[worker.id :: worker.num_workers]
        for first in range(0, len(positions), self.read_ahead):
            yield from self.files.__getitems__([order[at] for at in positions[first : first + self.read_ahead]])
