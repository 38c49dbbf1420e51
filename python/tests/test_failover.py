"""Each test kills the leader of three servers. selftests/python/failover.sh runs one at a time."""

import os
import signal

import torch
import torch.distributed.checkpoint as dcp
from torch.utils.data import DataLoader

from claudefs.torch import FileDataset, StorageReader, StorageWriter
from support import MIB, content


def kill_leader():
    os.kill(int(os.environ["T_LEADER_PID"]), signal.SIGKILL)


def test_leader_killed_during_an_epoch(fs, top, url):
    samples, seen = [content(100 << 10, seed) for seed in range(400)], []
    fs.pipe({f"{top}/{index:03}": data for index, data in enumerate(samples)})
    for index, batch in enumerate(DataLoader(FileDataset(url, local_reads=False), batch_size=16, num_workers=2)):
        if index == 3:
            kill_leader()
        seen += batch
    assert seen == samples


class KillingPlanner(dcp.DefaultSavePlanner):
    def resolve_data(self, write_item):
        if write_item.index.fqn == "4":
            kill_leader()
        return super().resolve_data(write_item)


def test_leader_killed_during_a_save(url):
    saved = {str(index): torch.randn(4 * MIB) for index in range(8)}
    dcp.save(saved, storage_writer=StorageWriter(url), planner=KillingPlanner())
    loaded = {name: torch.zeros_like(tensor) for name, tensor in saved.items()}
    dcp.load(loaded, storage_reader=StorageReader(url, local_reads=False))
    torch.testing.assert_close(loaded, saved, rtol=0, atol=0)
