"""The datasets under real DataLoaders."""

import os

import pytest
from torch.utils.data import DataLoader

from claudefs.torch import FileDataset, ShardedDataset
from support import content, has_session


@pytest.fixture
def samples(fs, top):
    files = {f"{top}/{index % 3}/{index}.bin": content(9000 + index) for index in range(41)}
    fs.pipe({**files, f"{top}/README": b"no sample"})
    return [files[path] for path in sorted(files)]


def with_pid(_path, data):
    return os.getpid(), data


@pytest.mark.parametrize("method", ["fork", "spawn", "forkserver"])
def test_workers_read_in_order_and_disconnect(url, samples, method):
    dataset = FileDataset(url, with_pid, pattern="*.bin")
    batches = list(DataLoader(dataset, batch_size=8, num_workers=2, multiprocessing_context=method))
    assert [data for _, batch in batches for data in batch] == samples
    assert [has_session(pid) for pid in {int(pids[0]) for pids, _ in batches}] == [False, False]


@pytest.mark.parametrize(("drop_last", "lengths"), [(False, [14, 14, 13]), (True, [13, 13, 13])])
def test_shards_are_disjoint(url, samples, drop_last, lengths):
    files, options = FileDataset(url, pattern="*.bin"), {"shuffle": True, "drop_last": drop_last, "read_ahead": 4}
    shards = [ShardedDataset(files, rank=rank, world_size=3, **options) for rank in range(3)]
    seen = [list(DataLoader(shard, batch_size=None, num_workers=2)) for shard in shards]
    assert list(map(len, seen)) == list(map(len, shards)) == lengths
    assert len(set().union(*seen) & set(samples)) == sum(lengths)


def test_persistent_workers_follow_the_epoch(url, samples):
    dataset = ShardedDataset(FileDataset(url, pattern="*.bin"), shuffle=True)
    loader, orders = DataLoader(dataset, batch_size=None, num_workers=2, persistent_workers=True), []
    for epoch in 0, 1, 0:
        dataset.set_epoch(epoch)
        orders.append(list(loader))
    assert orders[0] == orders[2] != orders[1]
    assert sorted(orders[1]) == sorted(samples)


def test_missing_files_are_errors(url):
    with pytest.raises(FileNotFoundError, match="no file matches"):
        FileDataset(url)
    with pytest.raises(FileNotFoundError, match="absent"):
        FileDataset(url, paths=["absent"])[0]
