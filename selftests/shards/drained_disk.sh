#!/bin/bash
# A new shard avoids the drained disk of a node that has another one.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
. "$T_TOP/selftests/lib/shards.sh"

servers_begin
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
for i in 1 2 3; do
	two_disks $i "members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513"
	server_start $i
done
health_expect healthy 0 1
try "a second disk is drained" target drain 101
try "the cluster settles" wait_for 60 nodes_settled
try "a shard is added on all nodes" shard add --nodes 1,2,3
is "$(shards_value "*sorted(m['target'] for m in s[1]['members'])")" "1 102 103" \
	"only the other nodes use their second disks"
servers_stop
done_testing
