#!/bin/bash
# leases.sh: CACHERS mounts read data sets that together have three times as many files as the
# lease table has records, twice. A new mount arrives in between.
. "$T_TOP/tools/bench/fleet.d/lib.sh"

FILES=1500 NEW_FILES=200
export CLAUDEFS_TEST_LEASES=$((CACHERS * FILES / 3))
cluster_start
cluster_mount writer
dataset_make writer/set $FILES || exit 1
cluster_umount writer

epoch() {
	local i pids=()
	for i in $(seq "$CACHERS"); do
		dataset_read "m$i/set" $FILES &
		pids+=($!)
	done
	for i in "${pids[@]}"; do wait "$i" || return; done
}
fetched() {
	local i sum=0
	for i in $(seq "$CACHERS"); do sum=$((sum + $(mount_counter "m$i" read_net_bytes))); done
	echo $sum
}
leases_of_last() { claudefs client ls --json "$CLUSTER_ADDR" | python3 -c 'import json, sys; print(max(json.load(sys.stdin), key=lambda c: c["id"])["leases"])'; }

second_epoch_row() { # CACHE FETCHED-BEFORE
	row "$1: data fetched in the second epoch, % of the data" \
		$((100 * ($(fetched) - $2))) $((CACHERS * FILES * 16384)) '<=' 0
}

for i in $(seq "$CACHERS"); do cluster_mount "m$i" nolocal_reads; done
reclaimed=$(reclaimed_pages)
epoch || exit 1
before=$(fetched)
cluster_mount new
dataset_read new/set $NEW_FILES || exit 1
epoch || exit 1
row "a new client's leases after the others' second epoch, to its files" "$(leases_of_last)" $NEW_FILES '>=' 1
second_epoch_row "page cache" "$before"
echo "  (the kernel reclaimed $((($(reclaimed_pages) - reclaimed) * $(getconf PAGESIZE) >> 20)) MiB of the machine's page cache meanwhile)" >&3

for i in $(seq "$CACHERS"); do
	cluster_umount "m$i"
	cluster_mount "m$i" nolocal_reads
	claudefs warmup "m$i/set" || exit 1
done
before=$(fetched)
epoch || exit 1
second_epoch_row "cache disk" "$before"
finish
