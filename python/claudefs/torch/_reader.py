"""Loads checkpoints, where possible straight into the memory of the target tensors."""

import contextlib
import dataclasses
import errno
import io
import pickle
import uuid
from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple, Unpack

import torch
from torch.distributed.checkpoint import storage
from torch.distributed.checkpoint.metadata import Metadata, StorageMeta
from torch.distributed.checkpoint.planner import LoadItemType, LoadPlan, LoadPlanner, ReadItem
from torch.futures import Future

from .._connection import Options
from .._file import File
from .._url import StrPath
from ._checkpoint import METADATA, RAW_RANGE, Checkpoint, is_raw, view_of

_BATCH_BYTES = 256 << 20  # a batch of reads ends with the item that reaches this


class _Load(NamedTuple):
    item: ReadItem
    target: torch.Tensor | None
    offset: int
    into: memoryview
    serialized: io.BytesIO | None  # None: `into` is the target's memory


def _commit(load: _Load, planner: LoadPlanner) -> None:
    item, target, _, into, serialized = load
    into.release()
    if serialized and target is None:
        planner.load_bytes(item, serialized)
    elif target is not None:
        if serialized:
            tensor = torch.load(serialized, map_location="cpu", weights_only=True)
            for dimension, (start, length) in enumerate(zip(item.storage_offsets, item.lengths)):
                tensor = tensor.narrow(dimension, start, length)
            target.copy_(tensor)
        else:
            torch.autograd.graph.increment_version(target)
        planner.commit_tensor(item, target)


class StorageReader(Checkpoint, storage.StorageReader):
    """A ``storage_reader`` for torch.distributed.checkpoint.load(), with any number of ranks.

    The metadata is a pickle, as in PyTorch: load only checkpoints that you trust.

    Args:
        url: ``claudefs://HOST/DIRECTORY``.
        options: Those of ClaudeFileSystem.
    """

    def __init__(self, url: StrPath, **options: Unpack[Options]) -> None:
        options.setdefault("read_only", True)
        super().__init__(url, **options)
        self._metadata = Metadata({})

    def read_metadata(self, *_args: object, **_kwargs: object) -> Metadata:
        """Return the metadata. Raises FileNotFoundError if no save has completed."""
        metadata: Metadata = pickle.loads(self.fs.cat_file(self._path_of(METADATA)))
        metadata.storage_meta = metadata.storage_meta or StorageMeta()
        metadata.storage_meta.load_id = uuid.uuid4().hex
        return metadata

    def set_up_storage_reader(self, metadata: Metadata, is_coordinator: bool, *args: object, **kwargs: object) -> None:
        """Begin a load."""
        self._metadata = metadata

    def prepare_local_plan(self, plan: LoadPlan) -> LoadPlan:
        """Tell the coordinator which save this rank has found."""
        meta = self._metadata.storage_meta
        return dataclasses.replace(plan, storage_data=meta.save_id if meta else None)

    def prepare_global_plan(self, plans: list[LoadPlan]) -> list[LoadPlan]:
        """On the coordinator: check that all ranks load the same save."""
        if len({plan.storage_data for plan in plans}) > 1:
            raise OSError(errno.ESTALE, "the checkpoint was replaced during the load", self.checkpoint_id)
        return plans

    def read_data(self, plan: LoadPlan, planner: LoadPlanner) -> Future[None]:
        """Read this rank's items."""
        items: defaultdict[str, list[ReadItem]] = defaultdict(list)
        for item in plan.items:
            items[self._metadata.storage_data[item.storage_index].relative_path].append(item)
        with contextlib.ExitStack() as stack:
            # Open files stay readable if a save replaces the checkpoint.
            files = {name: stack.enter_context(File(self.fs.settings, self._path_of(name), "rb")) for name in items}
            for name, file in files.items():
                for batch in self._batches(items[name], planner):
                    for load, count in zip(batch, file.readinto_ranges([(each.offset, each.into) for each in batch])):
                        if count != load.into.nbytes:
                            raise OSError(errno.EIO, "the checkpoint file is truncated", file.path)
                        _commit(load, planner)
        future: Future[None] = Future()
        future.set_result(None)
        return future

    def _batches(self, items: list[ReadItem], planner: LoadPlanner) -> Iterator[list[_Load]]:
        batch, size = [], 0
        for item in items:
            batch.append(self._prepare(item, planner))
            size += batch[-1].into.nbytes
            if size >= _BATCH_BYTES:
                yield batch
                batch, size = [], 0
        yield batch

    def _prepare(self, item: ReadItem, planner: LoadPlanner) -> _Load:
        name, record = item.storage_index.fqn, self._metadata.storage_data[item.storage_index]
        if record.transform_descriptors:
            raise ValueError(f"{name} was saved with the unsupported extensions {record.transform_descriptors}")
        target = None if item.type == LoadItemType.BYTE_IO else planner.resolve_tensor(item).detach()
        if target is not None:
            if tuple(target.shape) != tuple(item.lengths):
                raise ValueError(f"{name} has the shape {tuple(item.lengths)}, its target {tuple(target.shape)}")
            offset, length, dtype = getattr(record, RAW_RANGE, None) or (0, 0, None)
            if is_raw(target) and (length, dtype) == (target.nbytes, target.dtype):
                return _Load(item, target, offset, view_of(target), None)
        serialized = io.BytesIO(bytes(record.length))
        return _Load(item, target, record.offset, serialized.getbuffer(), serialized)
