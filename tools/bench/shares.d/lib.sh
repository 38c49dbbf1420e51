# lib.sh: what the parts of the benchmark `shares` have in common.
# shellcheck shell=bash
. "$T_TOP/tools/bench/harness/part.sh"
set -o pipefail

# shellcheck disable=SC2034 # for the parts
KINDS=(stat list remove)
DEPTH=16 STORM_UID=2001 QUIET_UID=2002

start_populated() { # a new server without mounts; sets `listed`, `own` and `empty` to inodes
	rm -rf store.img state
	cluster_start 4G
	cluster_mount a
	mkdir a/listed a/own && seq -f a/empty%.0f "$SESSIONS" | xargs mkdir &&
		seq -f a/listed/%.0f "$ENTRIES" | xargs touch || return
	listed=$(stat -c %i a/listed) own=$(stat -c %i a/own)
	mapfile -t empty < <(stat -c %i a/empty*)
	cluster_umount a
}

# The storm stands for other machines, so it runs at the lowest priority.
storm() { # KIND SECONDS
	local dirs=("${empty[@]}")
	[ "$1" = remove ] || dirs=("${empty[@]/*/$listed}")
	nice -n 19 storm_load "$CLUSTER_ADDR" $STORM_UID "$1" $DEPTH "$2" "${dirs[@]}"
}

quiet_p99() { # stat|remove: one request at a time
	local dir=$own
	[ "$1" = remove ] || dir=$listed
	nice -n -15 storm_load "$CLUSTER_ADDR" $QUIET_UID "$1" 1 "$LOAD_SECONDS" "$dir" |
		awk 'NF == 2 { print $2 }'
}
