#!/bin/bash
# While the server is silent, a killed process exits even if its request still waits for a worker
# and other processes are killed after it.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no server to stop"

LEASE_MS=300000 cluster_start
cluster_mount a workers_max=8,uring=off,bpf=off
try "all killed processes exit" \
	python3 "$T_TOP/selftests/outages/killable_queued.py" "$T_DIR/a" "$(cluster_pid server)"
try "the mount goes on" mkdir a/after
cluster_end
done_testing
