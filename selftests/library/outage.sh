#!/bin/bash
# libclaudefs under ASan and UBSan: when the client is evicted, and when the server is stopped.
# lane: gate
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/library.sh"

cluster_real || skip_all "the library needs a server"
LEASE_MS=3000
cluster_start
cluster_mount a
library_use_asan
mkdir tmp
export TMPDIR=$T_DIR/tmp

library_build evicted "$T_TOP"/selftests/library/{evicted,check}.c
./evicted "$CLUSTER_ADDR" >evicted.tap 2>&1 &
pid=$!
try "the program stops with a lock" wait_for 30 grep -q '^State:.*stopped' "/proc/$pid/status"
try "a mount gets the lock" timeout "$(slow 60)" flock a/locked sh -c 'printf new >a/locked'
kill -CONT "$pid"
wait "$pid"
is $? 0 "the program ends well"
tap_from cat evicted.tap
cluster_umount a

library_build outage "$T_TOP"/selftests/library/{outage,check}.c
tap_from ./outage "$CLUSTER_ADDR" "$(cluster_pid server)" "$T_DIR/cache"
kill -CONT "$(cluster_pid server)"
try "the unstored data is in the recovery directory" grep -rq "not stored" cache/recovered
cluster_end
done_testing
