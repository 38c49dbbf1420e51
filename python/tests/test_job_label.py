"""A connection's label names its load in top --cluster."""

import json
import subprocess
import time

import claudefs
from support import HANG_S, SERVERS


def created_by(job):
    command = ["claudefs", "top", "--cluster", "--once", "--json", SERVERS.split(",")[0]]
    rows = json.loads(subprocess.check_output(command))["jobs"]
    return sum(row["creates"] for row in rows if row["job"] == job)


def test_label_is_reported(top):
    fs = claudefs.ClaudeFileSystem(SERVERS, root=top, job="epoch 7")
    for name in "abc":
        fs.mkdir(name)
    deadline = time.monotonic() + HANG_S
    while created_by("epoch 7") < 3:
        assert time.monotonic() < deadline
    assert created_by("epoch 7") == 3
