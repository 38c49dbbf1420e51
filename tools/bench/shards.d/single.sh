#!/bin/bash
# single.sh: one shard beside earlier programs. The rounds alternate, each on a new server.
. "$T_TOP/tools/bench/shards.d/lib.sh"

measure() { # LABEL
	local programs=$T_BIN
	[ "$1" != base ] || programs=$BASE_BIN
	rm -rf store.img state
	T_BIN=$programs cluster_start 4G
	T_BIN=$programs cluster_mount a
	rates "$1" a/tree meta -t 4 -n "$FILES" -D 3 || return
	cluster_umount a
	cluster_stop
}

take_turns measure base now
for file in now.*; do
	rate_row "one shard, ${file#*.}" op/s "$file" "base.${file#*.}" 0.95
done
finish
