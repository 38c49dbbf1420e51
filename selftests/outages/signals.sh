#!/bin/bash
# While the server is silent, a signal that does not kill fails no call apart from a lock wait, and
# every fatal signal ends its process.
# lane: gate
# parallel: yes
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no server to stop"

LEASE_MS=300000 cluster_start
cluster_mount a writeback_delay=3600,workers_max=128
cluster_mount b
tap_from python3 -B "$T_TOP/selftests/outages/signals.py" a b "$(cluster_pid server)"
cluster_end
done_testing
