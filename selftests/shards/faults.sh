#!/bin/bash
# Three shards on five nodes, under verifying writers on two mounts, with kills and partitions of
# each leader. Then a whole shard is cut off, and all nodes are killed at once.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/netns.sh"

. "$T_TOP/selftests/lib/failures/load.sh"

NETNS_SERVERS=(1 2 3 4 5)
NODES_ADDR=$NETNS_NET.1:9510
whole() { shard_is_on 0 "1 2 3" && shard_is_on 1 "3 4 5" && shard_is_on 2 "1 2 4"; }
add_node() { node add "$NETNS_NET.$1:9510"; }

netns_begin
netns_three
for i in 4 5; do
	SERVERS+=("$i")
	server_format $i
	printf '[server]\nlisten = %s\nrole = storage\nstate_dir = %s\n[cluster]\njoin = %s\n[target.0]\npath = %s\n' \
		"$NETNS_NET.$i:9510" "$T_DIR/state$i" "$NODES_ADDR" "$T_DIR/$i.img" >$i.conf
	server_start $i
	try "storage node $i is added" wait_for 60 add_node $i
done
try "shard 1 is added" shard add --nodes 3,4,5
try "shard 2 is added" shard add --nodes 1,2,4
cluster_mount a
cluster_mount b
shards_volumes a 0 1 2
for id in 0 1 2; do load_start $id a/v$id b/v$id; done

for kind in kill partition; do
	for id in 1 2 0; do
		server=$(shards_value "s[$id]['leader'][-6]")
		netns_fault $kind "$server"
		for round in 0 1 2; do load_advances $round "writers go on: $kind of the leader of shard $id" 0 1; done
		if [ $kind = kill ]; then server_start "$server"; else netns_heal; fi
		try "... and all members return" wait_for 90 whole
		shards_expect_health "... and the cluster is healthy" "^health +healthy"
	done
done

# Its members reach everyone but each other, so all targets stay up.
for from in 3 4 5; do
	for to in 3 4 5; do [ $from = $to ] || netns_drop $from $to; done
done
shards_expect_health "health names the volume of a shard without a quorum" "shard 1 has no quorum; volumes affected: 1 \(/v1\)"
for round in 0 2; do load_advances $round "the other shards stay writable" 0 1; done
netns_heal
load_advances 1 "its own writers have waited" 0 1

shards_kill 1 2 3 4 5
for i in 1 2 3 4 5; do server_start $i; done
for round in 0 1 2; do
	load_advances $round "writers go on after all nodes were killed" 0 1
	load_stop $round 0 0
done
cluster_mount c
for round in 0 1 2; do load_check $round c/v$round; done
shards_expect_health "the cluster is healthy" "^health +healthy"
for name in a b c; do cluster_umount $name; done
servers_stop
for i in 1 2 3 4 5; do try "fsck finds nothing wrong with server $i" server_fsck $i; done
done_testing
