#!/bin/bash
# A truncation waits for its job's other files, and the kernel writes no mapped page back meanwhile.
# The file's recall is still answered, because those other files might be waiting for it.
# lane: long
# parallel: idle
# timeout: 400
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

SERVER_SIZE=256M SERVER_LINES="lease_ms = 20000" CLUSTER_ADDR=$NODES_ADDR
nodes_pair
cluster_mount a writeback_delay=3600
cluster_mount b

# The small file is in the metadata, so only the copy needs the storage node.
PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B - "$(cluster_pid server2)" <<'END'
import mmap, os, signal, sys
from concurrent.futures import ThreadPoolExecutor, wait
from locking import TIMEOUT_S, check, create, done

STORAGE = int(sys.argv[1])
there, here = create("b/file"), create("a/file")
os.write(here, b"12345678")
os.fsync(here)
with open("a/copy", "wb") as copy:
    copy.write(os.urandom(1 << 20))
mapping = mmap.mmap(here, 8)
mapping[:1] = b"M"

with ThreadPoolExecutor(2) as threads:
    os.kill(STORAGE, signal.SIGSTOP)
    try:
        cut = threads.submit(os.ftruncate, here, 4)
        check(wait([cut], 1).not_done, {cut}, "a truncation waits for storage")
        read = threads.submit(os.pread, there, 7, 1)
        check(read.result(TIMEOUT_S), b"2345678", "another mount reads the whole file")
        change = threads.submit(os.pwrite, there, b"B", 6)
        check(change.result(2 * TIMEOUT_S), 1, "and changes it")
        check(cut.done(), False, "the truncation still waits")
    finally:
        os.kill(STORAGE, signal.SIGCONT)
    check(cut.result(), None, "it succeeds when storage returns")
os.fsync(here)
check({os.pread(fd, 8, 0) for fd in (here, there)}, {b"M234"}, "both mounts see the store and the truncation")
done()
END
cluster_umount a
cluster_umount b
servers_stop
done_testing
