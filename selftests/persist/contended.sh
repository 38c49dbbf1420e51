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
try "each record is stored once and in order" python3 "$T_TOP/selftests/persist/contended.py" 6 a b c
fails "no client was evicted" grep fenced claudefsd.log
cluster_end
done_testing
