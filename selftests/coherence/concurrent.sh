#!/bin/bash
# Two mounts, four processes at once: appends, versions, races for a name, locks, a storm in one directory.
# See selftests/lib/programs/contend.c.
# lane: gate,long
# parallel: yes
# timeout: 400
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_start
cluster_mount a
cluster_mount b
tap_from "$T_PROGS/contend" --procs 4 --rounds "${T_RACE_ROUNDS-$(by_lane 50 200)}" \
	"$T_DIR/a" "$T_DIR/b"
cluster_end
done_testing
