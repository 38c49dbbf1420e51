#!/bin/bash
# A restored shard adopts the blobs that were uploaded after its backup.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

SERVER_SIZE=256M
nodes_three "copies = 2"
s3_start fake
servers_stop
for i in 1 2 3; do
	tier_configure $i.conf
	server_start $i
done
health_expect healthy 0 1
try "a shard is added" shard add
cluster_mount a
shards_volumes a 1
tier_write a/v1/early 2
try "flush" tier flush a
tier_write a/v1/late 2
cluster_sync a
try "a backup is taken" "$T_BIN/claudefs" meta backup saved "$NODES_ADDR"
try "flush" tier flush a
try "evict" tier evict a
cluster_umount a
servers_stop 3
try "the shard is restored" "$T_BIN/claudefs" meta restore --config 3.conf --yes saved.shard1
server_start 3
try "it runs alone" wait_for 60 shard_is_on 1 3
try "no file has lost data" "$T_BIN/claudefs" meta lost "$NODES_ADDR"
cluster_mount a
for file in early late; do try "$file is read from the bucket" tier_verify a/v1/$file 2; done
cluster_umount a
servers_stop
done_testing
