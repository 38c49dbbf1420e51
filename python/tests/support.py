"""What the tests share besides fixtures."""

import contextlib
import os
import random
import subprocess
import time
from pathlib import Path

import pytest

TOP = Path(__file__).parents[2]
SERVERS = os.environ["T_SERVERS"]
HANG_S = 60 * int(os.environ.get("T_SLOW", "1"))
MIB = 1 << 20


def content(size, seed=0):
    return random.Random(f"{size}/{seed}").randbytes(size)


def finish(child):
    """Lets a child of the `start` fixture continue, and returns its output."""
    output, _ = child.communicate("\n", HANG_S)
    assert child.returncode == 0
    return output.strip()


def wait_for(condition):
    deadline = time.monotonic() + HANG_S
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def has_session(pid):
    return f"[{pid}]" in subprocess.check_output(["claudefs", "client", "ls", "--json", SERVERS], text=True)


@contextlib.contextmanager
def raises_errno(code):
    with pytest.raises(OSError) as caught:
        yield
    assert caught.value.errno == code
