#!/bin/bash
# After a restore of shard 0, one shard has a member that the table lacks, and another is missing.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/recover.sh"

SERVER_SIZE=512M SERVER_LINES="lease_ms = 3000"
nodes_three "copies = 2"
nodes_add_storage 4 "$SERVER_LINES"
try "a shard is added" shard add --nodes 1,2,4
try "a backup is taken" cfs meta backup saved "$NODES_ADDR"
try "a node is drained" node drain 4
try "its member is replaced" wait_for 60 shard_is_on 1 "1 2 3"
try "another shard is added" shard add --nodes 1,2,3
cluster_mount a
shards_volumes a 1 2
for id in 1 2; do head -c 3M /dev/urandom >a/v$id/file; done
nodes_sums a >sums
cluster_umount a
servers_stop 1 2 3

try "shard 0 is restored" cfs meta restore --config 1.conf --yes saved
start_alone 1
for i in 2 3; do try "server $i rejoins" cfs cluster rejoin --config $i.conf --yes; done
start 2 3
try "all three vote" wait_for 60 voters_are 1 3
try "the nodes report their journals" wait_for 20 shards_are "*(s[i]['unknown_journals'] for i in (1, 2))" "1 3"
try "the restore is accepted" cfs cluster accept --yes "$NODES_ADDR"
servers_stop 2
shards_expect_health "health remembers a node that is down" "shard 2 has journals[^']*9512"
like "$(shard add)" "target 2 is down" "no id is taken meanwhile"
try "the missing shard is recovered" cfs cluster recover --shard 2 --config 2.conf --yes
start 2
try "it runs" wait_for 40 shard_is_on 2 2
for id in 1 2; do try "the other journals of shard $id are abandoned" shard abandon $id; done
try "the recovery is accepted" cfs cluster accept --yes "$NODES_ADDR"
shards_expect_health "the cluster is healthy" "^health +healthy"
nodes_verify "nothing is lost"
servers_stop
done_testing
