#!/bin/bash
# Two of a shard's three members fail at their start, so no leader can replace them. They restart by
# themselves, and the shard returns once the cause is gone.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"

has_failed_twice() { [ "$(grep -c 'shard 1 has failed on this node' "claudefsd$1.log")" -ge 2 ]; }

SERVER_SIZE=256M SERVER_LINES="lease_ms = 3000"
nodes_three "copies = 2"
try "a shard is added" shard add --nodes 1,2,3
cluster_mount a
shards_volumes a 1
head -c 1M /dev/urandom >a/v1/file
nodes_sums a >sums
cluster_umount a
servers_stop

obstacles=(state[23]/member-*)
for path in "${obstacles[@]}"; do rm -r "$path" && touch "$path"; done
for i in 1 2 3; do server_start $i; done
for i in 2 3; do try "the member on server $i fails, and tries again" wait_for 30 has_failed_twice $i; done
shards_expect_health "health names the failure" "shard 1: failed: "
rm "${obstacles[@]}"
try "the shard returns" wait_for 60 shard_is_on 1 "1 2 3"
shards_expect_health "the cluster is healthy" "^health +healthy"
nodes_verify "nothing is lost"
servers_stop
done_testing
