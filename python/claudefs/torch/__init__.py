"""Datasets and distributed checkpoints for PyTorch."""

from ._datasets import FileDataset, ShardedDataset
from ._reader import StorageReader
from ._writer import StorageWriter

__all__ = ["FileDataset", "ShardedDataset", "StorageReader", "StorageWriter"]
