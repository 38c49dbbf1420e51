"""A connection's label names its load in top --cluster."""

import json
import subprocess

import claudefs
from support import SERVERS


def counted(job, counter):
    command = ["claudefs", "top", "--cluster", "--once", "--interval=0.1", "--json", SERVERS.split(",")[0]]
    rows = json.loads(subprocess.check_output(command))["jobs"]
    return sum(row[counter] for row in rows if row["job"] == job)


def test_label_is_reported(top):
    fs = claudefs.ClaudeFileSystem(SERVERS, root=top, job="epoch 7")
    for name in "abc":
        fs.mkdir(name)
    fs.disconnect()
    assert counted("epoch 7", "creates") == 3


def test_queued_reads_are_reported(top):
    size, count = 1 << 16, 32
    writer = claudefs.ClaudeFileSystem(SERVERS, root=top)
    writer.pipe_file("data", b"x" * size * count)
    writer.disconnect()
    reader = claudefs.ClaudeFileSystem(SERVERS, root=top, job="loader")
    starts = list(range(0, size * count, size))
    reader.cat_ranges(["data"] * count, starts, [start + size for start in starts])
    reader.disconnect()
    assert counted("loader", "read_bytes") >= size * count
