#!/bin/bash
# With TLS, a mount keeps its spare connections through a pause that would close plain ones.
# lane: ci
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client to stop"

PAUSE_S=4 # A plain spare connection lasts 2 to 3 s, and one with TLS a minute.
links() { CLUSTER_ADDR=./a cluster_status 'sum(l["use"] != "data" for l in s["links"])'; }
has_spare() { [ "$(links)" -gt 2 ]; }

T_TLS=1
LEASE_MS=300000 cluster_start
cluster_mount a
cluster_mount b
mkdir -p a/job/{1..16}
find b/job >/dev/null
suspend_pid "$(cluster_pid b)"
python3 "$T_TOP/selftests/lib/waiters.py" create a/job/{1..16}/out &
waiters=$!
try "calls that wait together open a spare connection" wait_for 30 has_spare
kill -CONT "$(cluster_pid b)"
wait $waiters
is $? 0 "they succeed"
sleep $PAUSE_S
try "the connection outlasts a pause" has_spare
cluster_end
done_testing
