"""Checkpoints: contents, PyTorch's own format, several ranks, and saves that fail."""

import pytest
import torch
import torch.distributed.checkpoint as dcp
from torch.distributed.tensor import Shard, distribute_tensor

from claudefs.torch import StorageReader, StorageWriter
from support import MIB

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")


def state(seed):
    torch.manual_seed(seed)
    return {
        "large": torch.randn(5 * MIB + 1),
        "bfloat": torch.randn(7, 3).bfloat16(),
        "transposed": torch.randn(600, 700).T,
        "view": torch.randn(100)[10:20],
        "conjugate": torch.randn(4, dtype=torch.complex64).conj(),
        "scalar": torch.randn(()),
        "empty": torch.randn(0, 3),
        "step": seed,
    }


def assert_loads(reader, seed):
    dcp.load(loaded := state(0), storage_reader=reader)
    torch.testing.assert_close(loaded, state(seed), rtol=0, atol=0)


def test_overwrite(fs, url):
    assert not StorageReader(url).exists()
    dcp.save(state(1), storage_writer=StorageWriter(url))
    dcp.async_save(state(2), storage_writer=StorageWriter(url)).result()
    with pytest.raises(dcp.CheckpointException, match="FileExistsError"):
        dcp.save(state(3), storage_writer=StorageWriter(url, overwrite=False))
    assert_loads(StorageReader(url), 2)
    assert len(fs.ls(url)) == 2


def test_format_is_that_of_pytorch(fs, url, tmp_path):
    dcp.save(state(1), storage_writer=StorageWriter(f"{url}/ours"))
    fs.get(f"{url}/ours", str(tmp_path / "ours"), recursive=True)
    assert_loads(dcp.FileSystemReader(tmp_path / "ours"), 1)
    dcp.save(state(2), checkpoint_id=f"{url}/theirs")
    assert_loads(StorageReader(f"{url}/theirs"), 2)


def test_only_a_matching_target_is_read_in_place(url, monkeypatch):
    saved = torch.arange(9.0).reshape(3, 3)
    dcp.save({"t": saved}, storage_writer=StorageWriter(url))
    for target in torch.zeros(3, 3, dtype=torch.int32), torch.zeros(3, 3).T:
        dcp.load({"t": target}, storage_reader=StorageReader(url))
        assert target.tolist() == saved.tolist()
    monkeypatch.delattr(torch, "load")
    dcp.load({"t": (target := torch.zeros(3, 3))}, storage_reader=StorageReader(url))
    assert target.equal(saved)


def save_rows_load_columns(rank, url, rendezvous):
    torch.distributed.init_process_group("gloo", init_method=rendezvous, rank=rank, world_size=2)
    mesh, whole = torch.distributed.init_device_mesh("cpu", (2,)), torch.arange(64.0).reshape(8, 8)
    dcp.save({"t": distribute_tensor(whole, mesh, [Shard(0)])}, storage_writer=StorageWriter(url))
    columns = distribute_tensor(torch.zeros(8, 8), mesh, [Shard(1)])
    dcp.load({"t": columns}, storage_reader=StorageReader(url))
    assert columns.full_tensor().equal(whole)
    torch.distributed.destroy_process_group()


def test_two_ranks_reshard(url, tmp_path, monkeypatch):
    monkeypatch.setenv("GLOO_SOCKET_IFNAME", "lo")
    torch.multiprocessing.spawn(save_rows_load_columns, (url, (tmp_path / "store").as_uri()), nprocs=2)
    dcp.load({"t": (whole := torch.zeros(8, 8))}, storage_reader=StorageReader(url))
    assert whole.flatten().tolist() == list(range(64))


def test_exceeded_quota_keeps_the_previous_checkpoint(fs, url):
    dcp.save(state(1), storage_writer=StorageWriter(url))
    fs.set_quota(url, limit_bytes=24 * MIB)
    with pytest.raises(dcp.CheckpointException, match="quota exceeded"):
        dcp.save(state(2), storage_writer=StorageWriter(url))
    assert_loads(StorageReader(url), 1)
    assert len(fs.ls(url)) == 2


def test_truncated_file_is_an_error(fs, url):
    dcp.save({"t": torch.ones(MIB)}, storage_writer=StorageWriter(url))
    with fs.open(fs.glob(f"{url}/*.distcp")[0], "r+b") as file:
        file.truncate(MIB)
    with pytest.raises(dcp.CheckpointException, match="truncated"):
        dcp.load({"t": torch.zeros(MIB)}, storage_reader=StorageReader(url))


def test_replaces_a_checkpoint_of_pytorchs_writer(fs, url):
    dcp.save(state(1), checkpoint_id=url)
    dcp.save(state(2), storage_writer=StorageWriter(url))
    assert_loads(StorageReader(url), 2)
    assert len(fs.ls(url)) == 2
