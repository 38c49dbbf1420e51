#!/bin/bash
# Mounts are upgraded while they compete for the lease of one file.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client to upgrade"
kernel_need fuse-resend

cluster_start
for mount in a b c; do
	cluster_mount "$mount" persist
done
contend() { python3 "$T_TOP/selftests/persist/contended.py" "$@"; }
for flag in O_APPEND RWF_APPEND; do
	try "$flag stores each byte once and in order during upgrades" contend upgrade "$flag" a b c
	rm "a/$flag"
done
for mount in d e f; do
	cluster_mount "$mount"
done
for flag in O_APPEND RWF_APPEND; do
	try "$flag does so on ordinary mounts" contend status "$flag" d e f
done
fails "no client was evicted" "" grep fenced claudefsd.log
cluster_end
done_testing
