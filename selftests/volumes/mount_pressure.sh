#!/bin/bash
# A mount that declines opens survives the reclaim of its inodes. volumes/snapshot_reclaim does the same on
# a kernel that needs the guard.
# lane: long
# parallel: yes
# timeout: 400
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/snapshot_mount.sh"

cluster_real || skip_all "this needs a real server"
# Version 2 lets no cgroup with processes have limited children.
parent=$(sed -n 's/^[0-9]*:memory://p' /proc/self/cgroup)
[ -n "$parent" ] || skip_all "this needs the memory controller of cgroup version 1"
group=$(mktemp -d "/sys/fs/cgroup/memory$parent/claudefs-XXXXXX") || skip_all "cannot make a cgroup"
cleanup wait_for 30 rmdir "$group"
echo $((96 << 20)) >"$group/memory.limit_in_bytes"

cluster_start 1G
cluster_mount a nowsync
try "a snapshot is taken" pressure_fill a 1000
snapshot_mount s /d/.snap/s nolocal_reads
need_declined_opens s
# At the limit, some kernels find enough in the page cache and leave the inodes alone.
while sleep 0.5; do echo 0 >"$group/memory.force_empty"; done &
reclaimer=$!
cleanup stop_pid "$reclaimer"
pressure_read s 1000 "$group"
stop_pid "$reclaimer"
cluster_end
done_testing
