"""The directory of a checkpoint.

The format is that of PyTorch's FileSystemWriter, so either reader loads the checkpoints of either
writer. A tensor's storage record has one more attribute, RAW_RANGE, which PyTorch ignores: the
offset, length and dtype of its contiguous little-endian elements in the file.
"""

import ctypes
import os
import posixpath
import sys
from typing import Unpack

import torch

from .. import _url
from .._connection import Options
from .._filesystem import ClaudeFileSystem

METADATA = ".metadata"
RAW_RANGE = "claudefs_raw_range"


def is_raw(tensor: torch.Tensor) -> bool:
    """Return whether the memory at data_ptr() is exactly the elements, as RAW_RANGE describes them."""
    return (
        type(tensor) is torch.Tensor
        and tensor.is_cpu
        and tensor.layout == torch.strided
        and tensor.is_contiguous()
        and not (tensor.is_quantized or tensor.is_conj() or tensor.is_neg())
        and sys.byteorder == "little"
    )


def view_of(tensor: torch.Tensor) -> memoryview:
    """Return the memory of a raw tensor. The view keeps the tensor alive."""
    array = (ctypes.c_ubyte * tensor.nbytes).from_address(tensor.data_ptr())
    vars(array)["owner"] = tensor
    return memoryview(array)


class Checkpoint:
    """What the reader and the writer share."""

    def __init__(self, url: _url.StrPath, **options: Unpack[Options]) -> None:
        servers, self.path = _url.split(url)
        self.fs, self._options = ClaudeFileSystem(servers, **options), options

    def reset(self, checkpoint_id: _url.StrPath | None = None) -> None:
        """Turn to another URL, or to another path on the same servers."""
        if checkpoint_id:
            servers, self.path = _url.split(checkpoint_id)
            self.fs = ClaudeFileSystem(servers or self.fs.settings.servers, **self._options)

    @property
    def checkpoint_id(self) -> str:
        """The URL of the directory."""
        return self.fs.unstrip_protocol(self.path)

    @classmethod
    def validate_checkpoint_id(cls, checkpoint_id: _url.StrPath) -> bool:
        """Return whether this is a claudefs URL."""
        return os.fspath(checkpoint_id).startswith(_url.SCHEME)

    def exists(self) -> bool:
        """Return whether a save to the directory has completed."""
        return self.fs.exists(self._path_of(METADATA))

    def _path_of(self, name: str) -> str:
        return posixpath.join(self.path, name)
