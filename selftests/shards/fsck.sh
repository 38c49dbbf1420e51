#!/bin/bash
# fsck checks the files of added shards, and keeps their data.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"

CLUSTER_ADDR=$NODES_ADDR
fsck() { "$T_BIN/claudefs" fsck --config 1.conf "$@" 2>&1; }

servers_begin
server_make 1 "" "metrics_port = 9611"
health_expect healthy 0 1
is "$(shard add)" "shard 1 runs on node 1" "a single server takes a shard"
is "$(shard add)" "shard 2 runs on node 1" "... and another"
cluster_mount a
shards_volumes a 0 1 2
{ head -c 100000 /dev/urandom && echo the-only-marker && head -c 100000 /dev/urandom; } >marked
head -c 3M /dev/urandom >plain
cp plain a/v1/file
cp marked a/v2/file
cluster_umount a
shards_kill 1
try "fsck --repair finds nothing to do after a crash" fsck --repair
server_start 1
try "the server starts" wait_for 60 servers_led
cluster_mount a
try "the data of shard 1 is intact" cmp plain a/v1/file
try "... and that of shard 2" cmp marked a/v2/file
cluster_umount a
servers_stop
try "fsck passes after a clean stop" fsck
is "$(find . -name fsck)" "" "... and leaves no scratch directory"
cluster_flip 1.img the-only-marker
like "$(fsck --no-s3)" "error: /v2/file, offset 0: object .* cannot be read" "it names a damaged file of an added shard"
done_testing
