#!/bin/bash
# After a client has lost locks, the processes that held them get EIO and cannot overwrite the
# next holder's data. Other jobs are unaffected. Covers locks granted under a lock lease, locks
# granted by the server, and locks inherited from an earlier daemon.
# lane: gate
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client to evict"

LEASE_MS=3000 cluster_start
cluster_mount other
cluster_mount leased passthrough=off
cluster_mount unleased passthrough=off,nolocklease
mounts=(leased unleased)
if kernel_has fuse-resend; then
	cluster_mount inherited persist=on
	mounts+=(inherited)
else
	skip "the kernel cannot resend requests" "inherited locks"
fi

# Each lock is kept for seven lease times, so the mounts lose theirs at the same time.
declare -A pids
for name in "${mounts[@]}"; do
	PYTHONPATH=$T_TOP/selftests/lib python3 -B "$T_TOP/selftests/outages/lock_lost.py" \
		"$name" other "$(cluster_pid "$name")" >"$name.tap" 2>&1 &
	pids[$name]=$!
done
for name in "${mounts[@]}"; do
	wait "${pids[$name]}"
	tap_from cat "$name.tap"
	try "$name: the log names the cause" grep -q 'lock was revoked' "client-$name.log"
done
cluster_end
done_testing
