#!/bin/bash
# snapshots.sh: create, overwrite and cold read with many snapshots, beside none. Each round starts
# from new files, which change between the snapshots, and equally often without them.
. "$T_TOP/tools/bench/volumes.d/lib.sh"

measure() { # LABEL
	local i
	file_rates setup a/tree mkdir,write,seqwrite && touch a/tree/log || return
	for ((i = 0; i < SNAPSHOTS; i++)); do
		dd if=/dev/zero of=a/tree/log bs=16K count=1 conv=notrunc,fsync status=none || return
		[ "$1" = without ] || mkdir a/tree/.snap/$i || return
	done
	remount a
	file_rates "$1" a/tree read,seqread,create,randwrite || return
	[ "$1" = without ] || rmdir a/tree/.snap/* || return
	claudefs rm -r a/tree && all_freed
}

cluster_start "$((4096 + ROUNDS * (4 * MIB + FILES / 8)))M"
cluster_mount a
for ((round = 0; round < ROUNDS; round++)); do
	stall_start && measure without && stall_stop && mv stalls stalls.without$round || exit 1
	stall_start && measure with && stall_stop && mv stalls stalls.with$round || exit 1
done
rate_row "create with $SNAPSHOTS snapshots" op/s with.create without.create 0.8
rate_row "overwrite of 4 KiB, likewise" op/s with.randwrite without.randwrite 0.8
rate_row "read of small files, likewise" op/s with.read without.read 0.8
rate_row "read of 1 MiB, likewise" op/s with.seqread without.seqread 0.8
cat stalls.with[0-9]* >stalls
stall_row "all that"
cat stalls.without* >stalls
stall_row "the same without snapshots"
finish
