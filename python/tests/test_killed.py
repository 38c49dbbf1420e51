"""Training processes that die of SIGKILL."""

import signal
import subprocess
import sys

import pytest
import torch
import torch.distributed.checkpoint as dcp

from claudefs.torch import StorageReader, StorageWriter
from support import HANG_S, TOP


@pytest.mark.parametrize(("after", "visible"), [("write_data", 1.0), ("finish", 2.0)])
def test_visible_checkpoint_is_complete(fs, url, start, after, visible):
    dcp.save({"t": torch.ones(9999)}, storage_writer=StorageWriter(url))
    child = start(f"""
        import torch, claudefs.torch
        class Dying(claudefs.torch.StorageWriter):
            def {after}(self, *args, **kwargs):
                super().{after}(*args, **kwargs)
                os.kill(os.getpid(), signal.SIGKILL)
        ready()
        torch.distributed.checkpoint.save(dict(t=torch.full([9999], 2.0)), storage_writer=Dying({url!r}))
    """)
    child.communicate("\n", HANG_S)
    assert child.returncode == -signal.SIGKILL
    dcp.load(state := {"t": torch.zeros(9999)}, storage_reader=StorageReader(url))
    assert state["t"].unique().tolist() == [visible]
    dcp.save(state, storage_writer=StorageWriter(url))
    assert len(fs.ls(url)) == 2


def train(*args, status=0):
    command = [sys.executable, TOP / "docs/examples/train.py", *args]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=2 * HANG_S, check=False)
    assert done.returncode == status
    return done.stdout.splitlines()


def test_example_resumes_with_the_same_losses(url):
    straight = train(f"{url}/straight")
    assert float(straight[-1].split()[-1]) < float(straight[0].split()[-1])
    assert train(f"{url}/killed", "--kill-in", "3", status=-signal.SIGKILL) == straight[:2]
    assert train(f"{url}/killed") == ["resumed after epoch 2", *straight[2:]]
