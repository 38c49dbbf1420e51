#!/bin/bash
# Another mount writes a file while this one has many unsynced stores, or many busy readers.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

scenario() { timeout "$(slow 100)" python3 "$T_TOP/selftests/coherence/dirty_mapping.py" "$@"; }
cluster_start
cluster_mount a
cluster_mount b
cluster_mount persistent persist=auto
try "a read sees the write, and no store is lost" scenario unlocked a b
try "a persistent mount sees it too" scenario persistent persistent b
try "an earlier store undoes no write or truncation of its page" scenario same_page a b
try "stores that are being synced let the writer in" scenario syncers a b
is "$(grep "in the way of a recall" client-{a,persistent}.log 2>&1)" "" "no recall has left old pages behind"
try "a read sees the other mount's synced store" scenario stored a b
CLIENT_PID=$(cluster_pid a) try "that holds while the kernel writes the stores back" scenario writing_back a b
try "and if both mounts have stores" scenario both a b
try "a persistent mount sees a synced store under a lock" scenario locked persistent b
try "scattered readers let the writer in" scenario readers a b
try "so do scattered stores" scenario storers a b
cluster_end
done_testing
