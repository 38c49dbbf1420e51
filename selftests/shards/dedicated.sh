#!/bin/bash
# A member that keeps failing on a dedicated node is replaced there, if no other node is eligible.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"

SERVER_SIZE=256M SERVER_LINES="lease_ms = 3000"
nodes_three "copies = 2"
try "a node is drained" node drain 3
try "a shard is added there and on the two others" shard add --nodes 1,2,3
cluster_mount a
shards_volumes a 1
head -c 1M /dev/urandom >a/v1/file
nodes_sums a >sums
cluster_umount a

servers_stop 3
obstacle=$(echo state3/member-*)
rm -r "$obstacle" && touch "$obstacle"
server_start 3
try "its member fails" wait_for 30 grep -q 'shard 1 has failed on this node' claudefsd3.log
try "and is removed" wait_for 90 grep -q 'shard 1 no longer runs here' claudefsd3.log
try "a new one votes on that node" wait_for 90 shard_is_on 1 "1 2 3"
shards_expect_health "the cluster is healthy" "^health +healthy"
nodes_verify "nothing is lost"
servers_stop
done_testing
