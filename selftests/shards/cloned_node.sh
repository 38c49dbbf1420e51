#!/bin/bash
# Copies of nodes with members of added shards stay out, and disturb nothing.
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

SERVER_SIZE=256M SERVER_LINES="lease_ms = 3000"
shards_five_nodes "copies = 2"
cluster_mount a
shards_volumes a 1 2
mkdir copy
for i in 2 4; do
	servers_stop $i
	cp -a --sparse=always $i.img state$i copy
	start $i
	settled "node $i is copied"
done
for id in 1 2; do head -c 3M /dev/urandom >a/v$id/file; done
nodes_sums a >sums
cluster_umount a
for i in 2 4; do
	sed "s/:951$i/:9519/; s|$T_DIR/|&copy/|" $i.conf >copy.conf
	before=$(cksum copy/state$i/member-*/*)
	like "$(timeout 30 "$T_BIN/claudefsd" --config copy.conf 2>&1)" "is a copy of a node" "the copy of node $i exits"
	is "$(cksum copy/state$i/member-*/*)" "$before" "... and has started no member"
done
settled "the cluster is healthy"
try "shard 1 keeps its members" wait_for 30 shard_is_on 1 "3 4 5"
try "so does shard 2" wait_for 30 shard_is_on 2 "1 2 4"
nodes_verify "nothing is lost"
servers_stop
done_testing
