#!/bin/bash
# cpu.sh: the whole server's CPU time per create, with the same load on each shard.
. "$T_TOP/tools/bench/shards.d/lib.sh"

for ((round = 0; round < ROUNDS; round++)); do
	for shards in 1 8; do
		start_sharded $shards || exit 1
		before=$(cpu_us "$(cluster_pid server)")
		creates=$(load_all) || exit 1
		echo $((($(cpu_us "$(cluster_pid server)") - before) * 1000 / creates)) >>ns.$shards
		cluster_stop
	done
done
row "CPU per create, 8 shards to 1: $(median ns.8) ns to $(median ns.1) ns" "$(median ns.8)" "$(median ns.1)" '<=' 1.1
ok measured
done_testing
