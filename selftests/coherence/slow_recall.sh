#!/bin/bash
# A client that takes longer than its lease to drop a file's pages keeps its session and its locks.
# lane: long
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/crowd.sh"

cluster_real || skip_all "this needs a real server"
cd "$T_DIR" || exit 1
LEASE_MS=2000 cluster_start
cluster_mount a
cluster_mount b
truncate -s 2G b/data
python3 -c 'import mmap, signal
data = open("a/data", "rb")
maps = [mmap.mmap(data.fileno(), 0, mmap.MAP_SHARED | mmap.MAP_POPULATE, mmap.PROT_READ) for _ in range(96)]
open("mapped", "w").close()
signal.pause()' &
mapper=$!
cleanup stop_pid $mapper
try "a large file is mapped many times" wait_for 300 test -e mapped
exec 8>a/locked
flock 8
try "another mount appends to it" sh -c 'echo line >>b/data'
is "$(tail -c 5 a/data)" line "which the first one sees"
if grep -q 'slow to answer a recall' claudefsd.log; then
	is "$(mount_counter a sessions_lost)" 0 "the slow recall has evicted nobody"
	fails "and the lock on another file holds" "" flock -n b/locked true
else
	is "$(mount_counter a sessions_lost)" 0 "the recall, which was not slow here, has evicted nobody"
fi
exec 8>&-
stop_pid $mapper
cluster_end
done_testing
