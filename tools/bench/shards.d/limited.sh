#!/bin/bash
# limited.sh: creates when each metadata thread has a fifth of a core, so that two cores suffice.
. "$T_TOP/tools/bench/shards.d/lib.sh"
. "$T_TOP/tools/bench/shards.d/cpu_limit.sh"

for ((round = 0; round < ROUNDS; round++)); do
	for shards in 1 4; do
		start_sharded $shards || exit 1
		limit_server || exit 1
		creates=$(load_all) || exit 1
		echo $((creates / LOAD_SECONDS)) >>rate.$shards
		cluster_stop
	done
done
row "limited threads, 4 shards to 1: $(median rate.4)/s to $(median rate.1)/s" "$(median rate.4)" "$(median rate.1)" '>=' 3.4
ok measured
done_testing
