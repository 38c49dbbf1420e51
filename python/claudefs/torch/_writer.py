"""Saves checkpoints: new data files first, durably, and then the metadata by an atomic rename."""

import contextlib
import dataclasses
import errno
import io
import pickle
import posixpath
import re
import uuid
from collections.abc import Iterator
from typing import IO, Unpack, cast

import torch
from torch.distributed.checkpoint import staging, storage
from torch.distributed.checkpoint.filesystem import CURRENT_DCP_VERSION, _StorageInfo
from torch.distributed.checkpoint.metadata import Metadata, StorageMeta
from torch.distributed.checkpoint.planner import SavePlan, SavePlanner
from torch.distributed.checkpoint.storage import WriteResult
from torch.futures import Future

from .. import _namespace
from .._connection import Options, connect
from .._file import File
from .._memory import address_of
from .._url import StrPath
from ._checkpoint import METADATA, RAW_RANGE, Checkpoint, is_raw

_OWN_FILE = re.compile(r"__(\d+|metadata)_([0-9a-f]{32}|\d+)\.distcp")  # or of PyTorch's writer


class _TensorSink:
    """A stream for torch.save() that notes where the tensor's memory goes."""

    def __init__(self, file: File, tensor: torch.Tensor) -> None:
        self._file, self._tensor = file, tensor
        self._memory = (tensor.data_ptr(), tensor.nbytes) if is_raw(tensor) else None
        self.raw_range: tuple[int, int, torch.dtype] | None = None
        self.error: BaseException | None = None

    def write(self, data: bytes) -> int:
        view = memoryview(data)
        if (address_of(view), view.nbytes) == self._memory:
            self.raw_range = self._file.tell(), view.nbytes, self._tensor.dtype
        try:
            if not self.error:
                self._file.write(view)
        except (OSError, KeyboardInterrupt) as error:  # torch.save() would replace it by a RuntimeError
            self.error = error
        return view.nbytes

    def flush(self) -> None:
        """Do nothing: the file is made durable once, when it is closed."""


def _write_tensor(file: File, tensor: torch.Tensor) -> tuple[int, int, torch.dtype] | None:
    tensor = tensor.detach().cpu()
    if tensor.layout == torch.strided and tensor.untyped_storage().nbytes() != tensor.nbytes:
        tensor = tensor.clone()  # or all of the storage behind a view would be saved
    sink = _TensorSink(file, tensor)
    torch.save(tensor, cast(IO[bytes], sink))
    if sink.error:
        raise sink.error
    return sink.raw_range


def _write_item(file: File, data: torch.Tensor | io.BytesIO) -> _StorageInfo:
    record = _StorageInfo(posixpath.basename(file.path), file.tell(), 0)
    if isinstance(data, io.BytesIO):
        file.write(data.getbuffer())
    else:
        setattr(record, RAW_RANGE, _write_tensor(file, data))
    record.length = file.tell() - record.offset
    return record


class StorageWriter(Checkpoint, storage.StorageWriter, staging.BlockingAsyncStager):
    """A ``storage_writer`` for torch.distributed.checkpoint.save() and async_save().

    A checkpoint is durable before it is visible. One that is being replaced stays loadable until
    then, even if the save is killed. A directory takes one save at a time.

    Args:
        url: ``claudefs://HOST/DIRECTORY``.
        overwrite: Replace an existing checkpoint instead of failing.
        options: Those of ClaudeFileSystem.
    """

    def __init__(self, url: StrPath, *, overwrite: bool = True, **options: Unpack[Options]) -> None:
        Checkpoint.__init__(self, url, **options)
        staging.BlockingAsyncStager.__init__(self)
        self.overwrite = overwrite
        self._save_id = ""
        self._superseded: list[str] = []

    def set_up_storage_writer(self, is_coordinator: bool, *args: object, **kwargs: object) -> None:
        """Begin a save."""
        if not kwargs.get("use_collectives", True):
            raise ValueError("use_collectives=False is not supported: the checkpoint could not appear atomically")
        self._save_id = uuid.uuid4().hex

    def storage_meta(self) -> StorageMeta:
        """Identify the save."""
        return StorageMeta(checkpoint_id=self.checkpoint_id, save_id=self._save_id)

    def prepare_local_plan(self, plan: SavePlan) -> SavePlan:
        """Return the plan unchanged."""
        return plan

    def prepare_global_plan(self, plans: list[SavePlan]) -> list[SavePlan]:
        """On the coordinator: create the directory, and number the ranks."""
        if not self.overwrite and self.exists():
            raise FileExistsError(errno.EEXIST, "a checkpoint exists, and overwrite is false", self.checkpoint_id)
        self.fs.makedirs(self.path, exist_ok=True)
        entries = _namespace.list_directory(connect(self.fs.settings), self.path)
        self._superseded = [path for path, _ in entries if _OWN_FILE.fullmatch(posixpath.basename(path))]
        return [dataclasses.replace(plan, storage_data=rank) for rank, plan in enumerate(plans)]

    @contextlib.contextmanager
    def _create(self, label: int | str) -> Iterator[File]:
        """Yield a new file that is durable afterwards. One that did not fit must not block the next save."""
        file = File(self.fs.settings, self._path_of(f"__{label}_{self._save_id}.distcp"), "xb")
        try:
            with file:
                yield file
        except OSError as error:
            if error.errno in (errno.ENOSPC, errno.EDQUOT):
                self.fs.rm_file(file.path)
            raise

    def write_data(self, plan: SavePlan, planner: SavePlanner) -> Future[list[WriteResult]]:
        """Write this rank's items to a new file, and make it durable."""
        with self._create(plan.storage_data) as file:
            records = [_write_item(file, planner.resolve_data(item)) for item in plan.items]
        future: Future[list[WriteResult]] = Future()
        future.set_result([WriteResult(item.index, record.length, record) for item, record in zip(plan.items, records)])
        return future

    def finish(self, metadata: Metadata, results: list[list[WriteResult]]) -> None:
        """On the coordinator: publish the checkpoint, then remove the files of earlier saves."""
        metadata.storage_data = {result.index: result.storage_data for rank in results for result in rank}
        metadata.storage_meta, metadata.version = self.storage_meta(), CURRENT_DCP_VERSION
        with self._create("metadata") as file:
            file.write(pickle.dumps(metadata))
        for name in {record.relative_path for record in metadata.storage_data.values()}:
            self.fs.info(self._path_of(name))  # raises if a later save has overtaken this one
        _namespace.rename(connect(self.fs.settings), file.path, self._path_of(METADATA), replace=self.overwrite)
        for path in self._superseded:
            with contextlib.suppress(FileNotFoundError):
                self.fs.rm_file(path)
