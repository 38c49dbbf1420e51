#!/bin/bash
# Appends from two mounts by AIO, RWF_APPEND and long vectors: see lib/programs/appends.c.
# lane: gate
# parallel: yes
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_start
cluster_mount a
cluster_mount b
tap_from "$T_PROGS/appends" a b
cluster_end
done_testing
