#!/bin/bash
# Calls that wait for a stopped writer's file hold no directory lock, and moving that file does not
# wait for its data. The stored size, which lookups return meanwhile, misleads no open file.
# lane: ci
# parallel: idle
# tiers: yes
# timeout: 120
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client to stop"

# A rename waits for one lease time, and the writer keeps its dirty files for seven.
LEASE_MS=$(slow 5000) cluster_start
cluster_mount a writeback_delay=3600,passthrough=off
cluster_mount b
cluster_mount c
tap_from python3 -B "$T_TOP/selftests/coherence/stopped_writer.py" "$(cluster_pid a)" \
	"$CLUSTER_ADDR" "$(slow 20)"
cluster_end
done_testing
