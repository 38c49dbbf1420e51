#!/bin/bash
# A new mode, owner or ACL applies at once on another mount that keeps writing the file.
# lane: gate
# parallel: yes
# timeout: 180
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

revoke() { python3 "$T_TOP/selftests/coherence/revoke.py" "$@"; }
cluster_start
cluster_mount a
cluster_mount b
cluster_mount_unobserved c
for how in overwrite extend append; do
	try "open(2) follows each change beside writes that $how" revoke b "$how"
done
try "also for callers in another PID namespace" revoke c append

exec {held}<>b/idle
chmod 640 a/idle
try "a call that checks permissions under the inode lock works" setfattr -n user.x -v 1 b/idle
exec {held}<&-
like "$("$T_BIN/claudefs" status --json b)" '"access_refresh_failed": *0' "no refresh has timed out"
cluster_end
done_testing
