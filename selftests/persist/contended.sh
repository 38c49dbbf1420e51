#!/bin/bash
# Mounts are upgraded while they compete for the lease of one file.
# lane: long
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client to upgrade"
kernel_need fuse-resend fuse-epoch

cluster_start
for mount in a b c; do
	cluster_mount "$mount" persist
done
try "each record is stored and read once and in order" python3 "$T_TOP/selftests/persist/contended.py" upgrade a b c
rm a/log
for mount in d e f; do
	cluster_mount "$mount"
done
try "and on ordinary mounts" python3 "$T_TOP/selftests/persist/contended.py" status d e f
fails "no client was evicted" "" grep fenced claudefsd.log
cluster_end
done_testing
