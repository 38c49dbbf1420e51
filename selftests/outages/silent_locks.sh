#!/bin/bash
# Which requests take a silent client's locks, and what becomes of its waits after an eviction.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client to stop"

LEASE_MS=3000 cluster_start
cluster_mount a
cluster_mount b
PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/outages/silent_locks.py" \
	"$(cluster_pid a)" "$(cluster_session a)" "$CLUSTER_ADDR"
cluster_end
done_testing
