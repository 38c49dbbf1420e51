#!/bin/bash
# Another mount writes a file while this one has many unsynced stores, or many busy readers.
# lane: gate
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"

scenario() { timeout "$(slow 100)" python3 "$T_TOP/selftests/coherence/dirty_mapping.py" "$@"; }
cluster_start
cluster_mount a
cluster_mount b
cluster_mount persistent persist=auto
try "a read sees the write, and no store is lost" scenario unlocked a b
CLIENT_PID=$(cluster_pid a) try "that holds while the kernel writes the stores back" scenario writing_back a b
try "and if both mounts have stores" scenario both a b
try "a persistent mount sees the write under a lock" scenario locked persistent b
try "scattered readers let the writer in" scenario readers a b
try "so do scattered stores" scenario storers a b
cluster_end
done_testing
