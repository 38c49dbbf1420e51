#!/bin/bash
# As busy_dir.sh, with callers that the client cannot examine: it runs in its own PID namespace.
# lane: long
# parallel: yes
# timeout: 400
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client"

LEASE_MS=5000 cluster_start
cluster_mount b
cluster_mount_unobserved a
mkdir a/rounds
try "no lookup is stale" python3 "$T_TOP/selftests/coherence/busy_dir.py" a/rounds b/rounds 60
like "$("$T_BIN/claudefs" status --json "$T_DIR/a")" '"inval_late": *[1-9]' "callers waited for timeouts"
cluster_end
done_testing
