#!/bin/bash
# POSIX, one mount: selftests/lib/programs/posix_attrs.c tells what is checked.
# lane: gate
# parallel: yes
# timeout: 180
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_start
cluster_mount a
tap_from "$T_PROGS/posix_attrs" "$T_DIR/a"
cluster_end
done_testing
