#!/bin/bash
# single.sh: one shard beside earlier programs. The rounds alternate, each on a new server.
# shellcheck source=tools/bench/shards.d/lib.sh
. "$T_TOP/tools/bench/shards.d/lib.sh"

measure() { # LABEL PROGRAMS
	rm -rf store.img state
	T_BIN=$2 cluster_start 4G
	T_BIN=$2 cluster_mount a
	mdbench -d a/tree -t 4 -n 3000 -D 3 -p meta |
		awk -v label="$1" '$2 ~ /^[0-9]+$/ { print $4 >>(label "." $1) }' || return
	cluster_umount a
	cluster_stop
}

for ((round = 0; round < ROUNDS; round++)); do
	measure base "$BASE_BIN" && measure now "$T_BIN" || exit 1
done
for file in now.*; do
	rate=$(median "$file") base=$(median "base.${file#*.}")
	row "one shard, ${file#*.}: $rate/s to $base/s" "$rate" "$base" '>=' 0.95
done
ok measured
done_testing
