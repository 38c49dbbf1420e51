#!/usr/bin/env python3
"""Trains a small model on generated files, with a checkpoint after each epoch.

python train.py claudefs://127.0.0.1/demo --kill-in 3    # dies of SIGKILL in epoch 3
python train.py claudefs://127.0.0.1/demo                # resumes after epoch 2
"""

import argparse
import os
import signal
import struct
import warnings

import fsspec
import torch
import torch.distributed.checkpoint as dcp
from claudefs.torch import FileDataset, ShardedDataset, StorageReader, StorageWriter
from torch.distributed.checkpoint.state_dict import get_state_dict, set_state_dict
from torch.utils.data import DataLoader

SAMPLES, FEATURES = 512, 16
RECORD = struct.Struct(f"<{FEATURES}f")


def generate(url: str) -> None:
    """Write one point to each file. The directory is its class: inside or outside a sphere."""
    fs, path = fsspec.core.url_to_fs(url)
    if fs.exists(path):
        return
    for index, point in enumerate(torch.randn(SAMPLES, FEATURES, generator=torch.Generator().manual_seed(0))):
        fs.pipe(f"{path}.partial/{int(point.square().mean() > 1)}/{index}", RECORD.pack(*point.tolist()))
    fs.mv(f"{path}.partial", path)


def decode(path: str, content: bytes) -> tuple[torch.Tensor, int]:
    return torch.tensor(RECORD.unpack(content)), int(path.split("/")[-2])


def state_of(model: torch.nn.Module, optimizer: torch.optim.Optimizer, epoch: int) -> dict[str, object]:
    model_state, optimizer_state = get_state_dict(model, optimizer)
    return {"model": model_state, "optimizer": optimizer_state, "epoch": epoch}


def resume(url: str, model: torch.nn.Module, optimizer: torch.optim.Optimizer) -> int:
    """Load the checkpoint if there is one, and return the number of completed epochs."""
    reader = StorageReader(url)
    if not reader.exists():
        return 0
    state = state_of(model, optimizer, 0)
    dcp.load(state, storage_reader=reader)
    set_state_dict(model, optimizer, model_state_dict=state["model"], optim_state_dict=state["optimizer"])
    print(f"resumed after epoch {state['epoch']}")
    return state["epoch"]


def train(url: str, epochs: int, kill_in: int | None) -> None:
    torch.manual_seed(0)
    model = torch.nn.Sequential(torch.nn.Linear(FEATURES, 64), torch.nn.ReLU(), torch.nn.Linear(64, 2))
    optimizer = torch.optim.Adam(model.parameters(), lr=0.01)
    dataset = ShardedDataset(FileDataset(f"{url}/data", decode), shuffle=True)
    # The workers of a fork server, the default from Python 3.14 on, would outlive a killed program.
    loader = DataLoader(dataset, batch_size=32, num_workers=2, multiprocessing_context="fork")
    for epoch in range(resume(f"{url}/checkpoint", model, optimizer) + 1, epochs + 1):
        dataset.set_epoch(epoch)
        total = 0.0
        for points, classes in loader:
            loss = torch.nn.functional.cross_entropy(model(points), classes)
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
            total += loss.item()
            if epoch == kill_in:
                os.kill(os.getpid(), signal.SIGKILL)
        dcp.save(state_of(model, optimizer, epoch), storage_writer=StorageWriter(f"{url}/checkpoint"))
        print(f"epoch {epoch}: loss {total / len(loader):.6f}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("url", help="claudefs://HOST/DIRECTORY")
    parser.add_argument("--epochs", type=int, default=6)
    parser.add_argument("--kill-in", type=int, metavar="EPOCH", help="kill this process during that epoch")
    args = parser.parse_args()
    if not args.url.startswith("claudefs://"):
        parser.error("the URL must begin with claudefs://")
    warnings.filterwarnings("ignore", "torch.distributed is")  # one process needs no process group
    try:
        generate(f"{args.url}/data")
        train(args.url, args.epochs, args.kill_in)
    except (OSError, ValueError) as error:
        parser.exit(1, f"{parser.prog}: {error}\n")


if __name__ == "__main__":
    main()
