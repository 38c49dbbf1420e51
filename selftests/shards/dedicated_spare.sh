#!/bin/bash
# A spare drained node replaces the dedicated node of a shard when that is removed, or dies.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"

SERVER_SIZE=256M SERVER_LINES="lease_ms = 3000"
nodes_three $'copies = 2\ndown_out_seconds = 5'
for i in 4 5; do nodes_add_storage $i "$SERVER_LINES"; done
for i in 4 5; do
	try "node $i is drained" node drain $i
	wait_for 30 node_is $i drained
done
try "a shard is added on a drained node and two others" shard add --nodes 1,2,4
cluster_mount a
shards_volumes a 1
head -c 1M /dev/urandom >a/v1/file
nodes_sums a >sums
cluster_umount a
try "the only other node is drained" node drain 3
wait_for 60 node_is 3 drained

is_on_a_spare() { shard_is_on 1 "1 2 3" || shard_is_on 1 "1 2 5"; }
lacks "the removal of the dedicated node predicts no loss of tolerance" "shard 1" node remove 4
try "a spare takes its member" wait_for 60 is_on_a_spare

if shard_is_on 1 "1 2 3"; then dead=3 spare=5; else dead=5 spare=3; fi
shards_kill $dead
try "the other spare replaces that one when it dies" wait_for 90 shard_is_on 1 "1 2 $spare"
server_start $dead
nodes_verify "nothing is lost"
servers_stop
done_testing
