#!/bin/bash
# idle.sh: what idle shards add to three servers, for all three members of a shard together.
. "$T_TOP/tools/bench/shards.d/lib.sh"

SHARDS=8 IDLE_SECONDS=10
rss_kib() { awk '/^VmRSS/ { print $2 }' "/proc/$1/status"; }
total() { echo $(($($1 "$(cluster_pid server1)") + $($1 "$(cluster_pid server2)") + $($1 "$(cluster_pid server3)"))); }
idle_us() {
	local before
	sleep $IDLE_SECONDS # leaders spread
	before=$(total cpu_us)
	sleep $IDLE_SECONDS
	echo $(($(total cpu_us) - before))
}

nodes_three "copies = 2"
base_us=$(idle_us) base_kib=$(total rss_kib)
for ((id = 0; id < SHARDS; id++)); do claudefs shard add "$NODES_ADDR" || exit 1; done
row "an idle shard with three members, % of a core" $(($(idle_us) - base_us)) $((SHARDS * IDLE_SECONDS * 10000)) '<=' 1
row "an idle shard with three members, MiB" $(($(total rss_kib) - base_kib)) $((SHARDS * 1024)) '<=' 16
servers_stop
ok measured
done_testing
