#!/bin/bash
# Two mounts, one process: the next call on one mount sees what the last on the other did, in every kind of cache.
# See selftests/lib/programs/coherence.c.
# lane: gate,long
# oldest: ci,long
# parallel: yes
# timeout: 400
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_start
cluster_mount a
cluster_mount b
read -ra checks <<<"${T_CHECKS-}" # all by default
tap_from "$T_PROGS/coherence" --rounds "${T_ROUNDS-$(long "$(by_kernel 60 20 10)" 1000)}" "$T_DIR/a" "$T_DIR/b" "${checks[@]}"
cluster_end
done_testing
