#!/bin/bash
# A write waits for its job's other files, and a slow read holds up the file's recall. The recall
# must still drop the write's page, or its mount would miss another mount's change to that page.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

SERVER_SIZE=256M SERVER_LINES="lease_ms = 20000" CLUSTER_ADDR=$NODES_ADDR
nodes_pair
cluster_mount small writeback_delay=3600
MOUNT_DENY=fsopen cluster_mount large writeback_delay=3600,debug
try "a mount that cannot try them assumes large folios" grep -q 'large folios are assumed' client-large.log
cluster_mount b

cat >race.py <<'END'
import os, signal, sys
from concurrent.futures import ThreadPoolExecutor, wait
from locking import check, create, done

STORAGE, MOUNT, PAGE = int(sys.argv[1]), sys.argv[2], 14 << 20
there = create(f"b/{MOUNT}")
os.write(there, b"o" * (16 << 20))
os.fsync(there)
here = create(f"{MOUNT}/{MOUNT}")
os.posix_fadvise(here, 0, 0, os.POSIX_FADV_RANDOM)
os.pread(here, 4096, PAGE)
with open(f"{MOUNT}/{MOUNT}.copy", "wb") as copy:
    copy.write(os.urandom(1 << 20))

with ThreadPoolExecutor(3) as threads:
    os.kill(STORAGE, signal.SIGSTOP)
    try:
        write = threads.submit(os.pwrite, here, b"A", PAGE)
        check(wait([write], 1).not_done, {write}, "a write waits for storage")
        read = threads.submit(os.pread, here, 1, 1 << 20)
        check(wait([read], 0.2).not_done, {read}, "and so does a read")
        change = threads.submit(os.pwrite, there, b"B", PAGE + 20)
        wait([change], 3)
    finally:
        os.kill(STORAGE, signal.SIGCONT)
    check(change.result(), 1, "another mount changes the write's page")
    check(os.pread(here, 1, PAGE + 20), b"B", "the first mount sees that change")
check({os.pread(fd, 21, PAGE) for fd in (here, there)}, {b"A" + b"o" * 19 + b"B"}, "both mounts agree")
done()
END
for mount in small large; do
	PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B race.py "$(cluster_pid server2)" $mount
	cluster_umount $mount
done
cluster_umount b
servers_stop
done_testing
