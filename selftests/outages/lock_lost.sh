#!/bin/bash
# After a client has lost locks, the processes that held them get EIO and cannot overwrite the
# next holder's data. Others are unaffected. Covers locks granted under a lock lease, locks
# granted by the server, and locks inherited from an earlier daemon.
# lane: gate
# parallel: idle
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client to evict"

evict() { # MOUNT OPTIONS [takeover]
	cluster_mount "$1" "$2"
	PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/outages/lock_lost.py" "$1" other "$(cluster_pid "$1")" "${@:3}"
	try "$1: the log names the cause" grep -q 'lock was revoked' "client-$1.log"
}

LEASE_MS=3000 cluster_start
cluster_mount other
evict leased passthrough=off
evict unleased passthrough=off,nolocklease
if kernel_has fuse-resend; then
	evict inherited persist=on takeover
else
	skip "the kernel cannot resend requests" "inherited locks"
fi
cluster_end
done_testing
