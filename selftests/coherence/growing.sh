#!/bin/bash
# Busy readers and stat(2) follow a file that grows on another mount.
# lane: gate,long
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

seconds=${T_SECONDS-$(if in_gate; then echo 3; else echo 15; fi)}
cluster_start
cluster_mount a
cluster_mount b
try "new records never read as zeros" "$T_PROGS/follow_growth" a/log b/log 100000000 "$seconds"
try "nor in a file that is often truncated" "$T_PROGS/follow_growth" a/short b/short 4 "$seconds"
fails "the readers do not hold up a recall until their mount is evicted" \
	grep "closed session" client-b.log
cluster_end
done_testing
