#!/bin/bash
# moved.sh: the bytes that all nodes backfill when a fourth and a fifth node join, to their shares.
. "$T_TOP/tools/bench/harness/part.sh"

backfilled() {
	local i sum=0
	for i in "${SERVERS[@]}"; do sum=$((sum + $(server_status "$i" 's["refilled_bytes"]'))); done
	echo $sum
}

objects=2000
nodes_three 'copies = 2'
cluster_mount a
health_write_files $objects
stored=$((2 * $(stat -c %s a/file0) * objects))
for i in 4 5; do
	before=$(backfilled)
	nodes_add_storage $i
	sleep 2
	wait_for 300 nodes_settled || exit 1
	moved=$(($(backfilled) - before))
	row "moved by adding node $i: $((moved >> 20)) MiB to a share of $((stored / i >> 20))" $moved $((stored / i)) '<=' 1.2
done
finish
