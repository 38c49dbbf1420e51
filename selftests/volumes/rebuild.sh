#!/bin/bash
# Replicated and erasure-coded data that only a snapshot, a clone or the trash has is readable
# without a server, and is rebuilt when every disk is replaced in turn.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/kept.sh"

all_objects() { echo "$(objects_on 1) $(objects_on 2) $(objects_on 3)"; }
is_empty() { [ "$(all_objects)" = "0 0 0" ]; }

SERVER_SIZE=512M SERVER_LINES="lease_ms = 2000"
nodes_three "copies = 2"
try "erasure coding is enabled" claudefs cluster enable erasure "$NODES_ADDR"
cluster_mount a
mkdir a/probe
try "the mount knows the layout" wait_for 60 claudefs layout set a/probe 2+1
try "a snapshot, a clone and the trash keep data" kept_make 2+1
cluster_umount a

for i in 1 2 3; do
	cluster_kill9 server$i
	[ $i != 1 ] || kept_verify "without a server"
	health_replace_disk $i
	try "the disk of server $i is rebuilt" wait_for 120 nodes_settled
done
kept_verify "on three new disks"
servers_stop
for i in 1 2 3; do
	try "fsck of server $i" server_fsck $i
	server_start $i
done
try "the servers return" wait_for 60 servers_up

cluster_mount a
try "everything is deleted" kept_delete
kept_expect_none
try "all space returns" wait_for 180 is_empty
cluster_umount a
servers_stop
for i in 1 2 3; do try "fsck of the empty server $i" server_fsck $i; done
cluster_end
done_testing
