#!/bin/bash
# One file under random reads, writes, truncates, mappings, holes, copies and direct I/O has the right bytes:
# through one mount, and through two mounts in turn. See selftests/lib/programs/fsx.c.
# lane: gate,long
# parallel: yes
# timeout: 300
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

alone=${T_OPS-$(by_lane 1000 5000)} ops=${T_OPS-$(by_lane 600 3000)}
cluster_start
cluster_mount a
cluster_mount b
for seed in $(seeds 1 2 3); do
	tap_from "$T_PROGS/fsx" --seed "$seed" --ops "$alone" "$T_DIR/a/one$seed" || break
done
tap_from "$T_PROGS/fsx" --seed 4 --ops "$ops" --size 20000 "$T_DIR/a/small" # around what an inode holds
for seed in $(seeds 11 12 13); do
	tap_from "$T_PROGS/fsx" --seed "$seed" --ops "$ops" "$T_DIR/a/two$seed" "$T_DIR/b/two$seed" || break
done
tap_from "$T_PROGS/fsx" --seed 14 --ops "$ops" --size 20000 "$T_DIR/a/small2" "$T_DIR/b/small2"
cluster_end
done_testing
