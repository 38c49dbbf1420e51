#!/bin/bash
# latency.sh: the p99 of durable creates, idle and during an upload. A store normally runs
# elsewhere, so its daemons have the lowest CPU priority and keep their data in memory.
STORE_IN_MEMORY=1
. "$T_TOP/tools/bench/s3.d/lib.sh"

for daemon in "$T_DIR"/s3/*.pid; do
	[ ! -e /proc/self/autogroup ] || echo 19 >"/proc/$(cat "$daemon")/autogroup" # ranks sessions
	for task in "/proc/$(cat "$daemon")"/task/*; do chrt -i -p 0 "${task##*/}"; done
done
cluster_start "$((MIB * 12))M"
hold_uploads
cluster_mount bulk
cluster_mount meta
favour meta
for ((round = 0; round < ROUNDS; round++)); do
	tier_write bulk/file $((MIB * 3)) && create_p99 1000 >>idle || exit 1
	tier flush bulk &
	flush=$!
	sleep 0.3
	create_p99 1000 >>busy || exit 1
	! tap_gone $flush || { echo "the upload ended before the creates: raise MIB" >&2; exit 1; }
	wait $flush && rm bulk/file && wait_for 120 tier_holds "s['blobs']['count'] == 0" || exit 1
done
row "create p99 during an upload: $(median busy) us to $(median idle) idle" "$(median busy)" "$(median idle)" '<=' 2
finish
