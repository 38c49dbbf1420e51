#!/bin/bash
# A new member of a shard goes only to a node whose state directory can take the shard's state, and a
# metadata server is added only if its own can.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"

for i in 4 6; do
	mkdir "state$i"
	mount -t tmpfs -o size=30m state "state$i" || skip_all "tmpfs cannot be mounted"
	cleanup umount -l "$T_DIR/state$i"
done
SERVER_SIZE=512M SERVER_LINES="lease_ms = 3000"
nodes_three "copies = 2"
for i in 4 5; do nodes_add_storage $i; done
try "a shard is added" shard add --nodes 1,2,3
cluster_mount a
shards_volumes a 1
try "both shards get 18 MB of metadata" python3 -c '
import os
for path in (f"{top}/{i}" for top in ("a", "a/v1") for i in range(300)):
    os.mkdir(path)
    os.setxattr(path, "user.large", bytes(60000))'
cluster_umount a
try "the cluster settles" wait_for 60 nodes_settled

try "a member's node is drained" node drain 3
try "the member moves to the node with enough space" wait_for 60 shard_is_on 1 "1 2 5"
is "$(find state4 -name 'member-*')" "" "the other one was not tried"

server_make 6 "join = $NODES_ADDR"
refuses() { [[ $(node add --dry-run 127.0.0.1:9516) = *"MiB of free space in its state directory"* ]]; }
try "a metadata server with a small state directory is refused" wait_for 30 refuses
mount -o remount,size=100m state6
try "and added once that has grown" wait_for 30 node add 127.0.0.1:9516
servers_stop
done_testing
