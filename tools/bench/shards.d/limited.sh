#!/bin/bash
# limited.sh: creates when each metadata thread has a fifth of a core, so that two cores suffice.
# shellcheck source=tools/bench/shards.d/lib.sh
. "$T_TOP/tools/bench/shards.d/lib.sh"

PERIOD_US=10000
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
	top=$(mktemp -d /sys/fs/cgroup/claudefs-bench.XXXXXX)
else
	top=$(mktemp -d "/sys/fs/cgroup/cpu$(sed -nE 's/^[0-9]+:cpu(,cpuacct)?://p' /proc/self/cgroup)/claudefs-bench.XXXXXX")
fi || exit 1
cleanup find "$top" -depth -type d -delete

limit() { # THREAD
	mkdir "$top/$1" || return
	if [ -e "$top/tasks" ]; then
		echo $PERIOD_US >"$top/$1/cpu.cfs_period_us" && echo $((PERIOD_US / 5)) >"$top/$1/cpu.cfs_quota_us" &&
			echo "$1" >"$top/$1/tasks"
	else
		echo threaded >"$top/$1/cgroup.type" && echo +cpu >"$top/cgroup.subtree_control" &&
			echo "$((PERIOD_US / 5)) $PERIOD_US" >"$top/$1/cpu.max" && echo "$1" >"$top/$1/cgroup.threads"
	fi
}

for ((round = 0; round < ROUNDS; round++)); do
	for shards in 1 4; do
		start_sharded $shards || exit 1
		server=$(cluster_pid server)
		echo "$server" >"$top/cgroup.procs" && limit "$server" || exit 1
		for task in "/proc/$server"/task/*; do
			[[ $(<"$task/comm") != cfs-shard-* ]] || limit "${task##*/}" || exit 1
		done
		creates=$(load_all) || exit 1
		echo $((creates / LOAD_SECONDS)) >>rate.$shards
		cluster_stop
	done
done
row "limited threads, 4 shards to 1: $(median rate.4)/s to $(median rate.1)/s" "$(median rate.4)" "$(median rate.1)" '>=' 3.4
ok measured
done_testing
