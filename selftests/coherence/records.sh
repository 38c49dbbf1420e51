#!/bin/bash
# Unprivileged writers of a contended file send one request for each irregular record, and clear
# set-id bits.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "another file system"
export PYTHONPATH=$T_TOP/selftests/lib PYTHONDONTWRITEBYTECODE=1

cluster_start 1G
cluster_mount a
cluster_mount b
tap_from python3 - <<'END'
import os
import random
from passthrough import check, done, read, status

RECORD, COUNT = 48 << 10, 200
fds = [os.open(f"{mount}/file", os.O_WRONLY | os.O_CREAT) for mount in "ab"]


def write(first, count):
    os.seteuid(1001)
    for turn, i in enumerate(random.Random(0).sample(range(first, first + count), count)):
        os.pwrite(fds[turn % 2], bytes([i]) * RECORD, i * RECORD)
    os.seteuid(0)


def requests():
    return sum(n for mount in "ab" for op, n in status(mount)["requests"].items()
               if op.lower() not in ("heartbeat", "hello"))


write(0, 20)
before = requests()
write(20, COUNT)
check(round((requests() - before) / COUNT), 1, "a record takes one request")
write(220, 20)
for fd in fds:
    os.fchmod(fd, 0o6755)
    write(240, 1)
    check(oct(os.stat("b/file").st_mode), "0o100755", "a write clears the set-id bits")
check(read("b/file") == b"".join(bytes([i]) * RECORD for i in range(241)), True, "all is stored")
done()
END
cluster_end
done_testing
