#!/bin/bash
# Locks of two mounts, of which one grants them by itself while it is alone with a file: selftests/lib/programs/mount_locks.c tells what is checked.
# lane: ci
# parallel: yes
# timeout: 300
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_start
cluster_mount a
cluster_mount b
tap_from "$T_PROGS/mount_locks" "$T_DIR/a" "$T_DIR/b"
cluster_end
done_testing
