#!/bin/bash
# Lookups stay coherent while local mutations hold the directory lock that invalidation needs.
# The lease is longer than the timeout, so a deadlock cannot resolve itself. See busy_dir.py.
# lane: ci,long
# parallel: yes
# tiers: yes
# timeout: 240
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cat /proc/self/stack >/dev/null || skip_all "kernel stacks are not readable"

LEASE_MS=300000
cluster_start
cluster_mount a
cluster_mount b
cluster_mount few workers_max=2
rounds=1000
# A kernel that cannot expire entries makes each round wait out three entry timeouts, or 0.2 s.
kernel_has fuse-expire || rounds=250
! in_gate || rounds=60
mkdir a/rounds
try "no lookup is stale" python3 "$T_TOP/selftests/coherence/busy_dir.py" a/rounds b/rounds $rounds

churn() { # MOUNT DIR
	mkdir "$1/$2"/{1..8}
	rmdir "$1/$2"/{1..8}
} 2>/dev/null
for dir in 1 2 3; do
	mkdir few/$dir
	pids=()
	for mount in few few few few b b; do
		churn $mount $dir &
		pids+=($!)
	done
	wait "${pids[@]}"
done
is "$(find few/[123] -mindepth 1)" "" "blocked path walks cannot starve a mount of workers"
cluster_end
done_testing
