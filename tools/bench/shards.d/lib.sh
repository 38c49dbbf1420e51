# lib.sh: what the parts of the benchmark `shards` share.
# shellcheck shell=bash
. "$T_TOP/tools/bench/harness/part.sh"
set -o pipefail

cpu_us() { awk '{ ns += $1 } END { printf "%.0f\n", ns / 1000 }' "/proc/$1"/task/*/schedstat; } # PID

start_sharded() { # SHARDS: a new server with a volume on each; sets `roots`
	local id pids=()
	rm -rf store.img state
	cluster_start 8G
	for ((id = 1; id < $1; id++)); do
		claudefs shard add "$CLUSTER_ADDR" &
		pids+=($!)
	done
	for id in "${pids[@]}"; do wait "$id" || return; done
	cluster_mount a
	for ((id = 0; id < $1; id++)); do claudefs volume create a/v$id --shard $id || return; done
	mapfile -t roots < <(stat -c %i a/v*)
	cluster_umount a
}

load_all() { # one load in each of `roots`; prints the creates
	local root
	for root in "${roots[@]}"; do create_load "$CLUSTER_ADDR" "$root" "$LOAD_SECONDS" & done |
		awk -v loads=${#roots[@]} '{ sum += $1 } END { print sum; exit NR != loads }'
}
