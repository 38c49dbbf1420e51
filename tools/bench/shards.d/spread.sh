#!/bin/bash
# spread.sh: creates of one user's jobs in a spread tree under one quota, when each metadata thread
# has a fifth of a core. The cluster places the jobs.
. "$T_TOP/tools/bench/shards.d/lib.sh"
. "$T_TOP/tools/bench/shards.d/cpu_limit.sh"

JOBS=12

start_jobs() { # SHARDS: sets `roots` to the jobs, which must be on all of them
	local job used
	start_sharded "$1" || return
	cluster_mount a
	rmdir a/v* && mkdir a/scratch && claudefs volume auto a/scratch --depth 2 2>/dev/null &&
		claudefs quota set a/scratch --bytes 1T --inodes 1000000000 || return
	for ((job = 0; job < JOBS; job++)); do mkdir -p a/scratch/user/job$job || return; done
	mapfile -t roots < <(stat -c %i a/scratch/user/*)
	used=$(for job in a/scratch/user/*; do claudefs info "$job"; done | grep -o 'shard [0-9]*$' | sort -u | wc -l)
	cluster_umount a
	[ "$used" = "$1" ] || { not_ok "the jobs are on $used of $1 shards" && return 1; }
}

for ((round = 0; round < ROUNDS; round++)); do
	for shards in 1 4; do
		start_jobs $shards && limit_server || exit 1
		creates=$(load_all) || exit 1
		echo $((creates / LOAD_SECONDS)) >>rate.$shards
		cluster_stop
	done
done
row "spread tree under a quota, 4 shards to 1: $(median rate.4)/s to $(median rate.1)/s" "$(median rate.4)" "$(median rate.1)" '>=' 2.5
ok measured
done_testing
