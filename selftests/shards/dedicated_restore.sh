#!/bin/bash
# A shard returns to its dedicated nodes after it has been restored from a backup.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/recover.sh"

SERVER_SIZE=256M SERVER_LINES="lease_ms = 3000"
nodes_three "copies = 2"
for i in 4 5; do
	nodes_add_storage $i "$SERVER_LINES"
	try "node $i is drained" node drain $i
	wait_for 30 node_is $i drained
done
try "a shard is added on all nodes" shard add --nodes 1,2,3,4,5
try "a backup is taken" cfs meta backup image "$NODES_ADDR"
for i in 4 3; do
	servers_stop $i
	try "the shard is restored on node $i" cfs meta restore --config $i.conf --yes image.shard1
	server_start $i
	try "it runs there" wait_for 60 shard_is_on 1 $i
	try "that is accepted" wait_for 60 cfs cluster accept --yes "$NODES_ADDR"
	try "it has all its members again" wait_for 60 shard_is_on 1 "1 2 3 4 5"
done
servers_stop
done_testing
