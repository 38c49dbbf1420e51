#!/bin/bash
# On a diskless node, a default mount in a cgroup of 512 MiB sizes its cache by that limit, and
# survives writers and readers of much more data.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "this is about claudefs mount"

# Version 2 lets no cgroup with processes have limited children.
parent=$(sed -n 's/^[0-9]*:memory://p' /proc/self/cgroup)
[ -n "$parent" ] || skip_all "this needs the memory controller of cgroup version 1"
group=$(mktemp -d "/sys/fs/cgroup/memory$parent/claudefs-XXXXXX") || skip_all "cannot make a cgroup"
cleanup wait_for 30 rmdir "$group"
echo $((512 << 20)) >"$group/memory.limit_in_bytes"
mount -t tmpfs -o size=8G tmpfs /var/cache

cluster_start 2G
mkdir a
(
	echo $BASHPID >"$group/cgroup.procs"
	exec "$T_BIN/claudefs" mount -f -o nolocal_reads "$CLUSTER_ADDR" "$T_DIR/a"
) >a.log 2>&1 </dev/null &
client=$!
cleanup umount -lq "$T_DIR/a"
try "the client starts" wait_for 30 grep -q ' is mounted at ' a.log

try "64 threads write 768 MiB, and read it three times" python3 - "$group" <<'END'
import os, random, sys
from concurrent.futures import ThreadPoolExecutor
block = os.urandom(12 << 20)
peak = 0

def note_memory():
    global peak
    stat = dict(line.split() for line in open(sys.argv[1] + "/memory.stat"))
    peak = max(peak, int(stat["rss"]) + int(stat["shmem"]))

def work(i):
    fd = os.open(f"a/{i}", os.O_RDWR | os.O_CREAT)
    os.write(fd, block)
    os.fsync(fd)
    offsets = list(range(0, len(block), 1 << 18))
    for epoch in range(3):
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        for off in offsets:
            assert os.pread(fd, 1 << 18, off) == block[off:off + (1 << 18)]
        note_memory()
        random.shuffle(offsets)
    os.close(fd)

with ThreadPoolExecutor(64) as pool:
    list(pool.map(work, range(64)))
open("peak", "w").write(str(peak >> 20))
END
diag "$(cat peak) MiB of anonymous and shared memory"
try "the client stays clear of its limit" [ "$(cat peak)" -lt 448 ]
try "its cache takes an eighth at most" [ "$(du -sm /var/cache | cut -f1)" -le 65 ]
umount a
try "it was not killed" wait $client
cluster_end
done_testing
