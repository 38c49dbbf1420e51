"""checkpoint.py DIRECTORY|URL LABEL: $RANKS ranks save and load $MIB MiB in tensors of up to 32 MiB.

Appends MiB/s to LABEL.save and LABEL.load. The reader has its own connection, so it starts cold.
"""

import os
import sys
import tempfile
import time
from collections.abc import Callable

import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from claudefs.torch import StorageReader, StorageWriter
from cold import drop_caches

MIB, RANKS = int(os.environ["MIB"]), int(os.environ["RANKS"])
TENSOR_MIB, INTS_PER_MIB = 32, 1 << 18


def tensor_at(first_mib: int) -> torch.Tensor:
    return torch.arange(min(TENSOR_MIB, MIB - first_mib) * INTS_PER_MIB, dtype=torch.int32).add_(first_mib)


def measure(results: str, work: Callable[[], object]) -> None:
    if dist.get_rank() == 0:
        drop_caches()
    dist.barrier()
    start = time.monotonic()
    work()
    dist.barrier()
    if dist.get_rank() == 0:
        with open(results, "a") as file:
            print(round(MIB / (time.monotonic() - start)), file=file)


def run_rank(rank: int, rendezvous: str, where: str, label: str) -> None:
    torch.set_num_threads(1)  # as torchrun does
    dist.init_process_group("gloo", init_method=rendezvous, rank=rank, world_size=RANKS)
    writer, reader = (StorageWriter, StorageReader) if "://" in where else (dcp.FileSystemWriter, dcp.FileSystemReader)
    state = {str(first): tensor_at(first) for first in range(0, MIB, TENSOR_MIB)[rank::RANKS]}
    measure(f"{label}.save", lambda: dcp.save(state, storage_writer=writer(where)))
    for tensor in state.values():
        tensor.zero_()
    measure(f"{label}.load", lambda: dcp.load(state, storage_reader=reader(where)))
    assert all(tensor.equal(tensor_at(int(first))) for first, tensor in state.items())
    dist.destroy_process_group()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        arguments = (f"file://{directory}/store", *sys.argv[1:])
        torch.multiprocessing.start_processes(run_rank, arguments, RANKS, start_method="fork")
