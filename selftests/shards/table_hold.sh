#!/bin/bash
# Restoring shard 0 holds the deletions of the others, and a member that it has forgotten is kept.
# Health reports a rejected recovery and a member that cannot be erased.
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

SERVER_SIZE=512M SERVER_LINES="lease_ms = 3000" CLUSTER_ADDR=$NODES_ADDR
says() { try "$1" wait_for 20 shards_health_says "$2"; }
restart_after() { # ARGUMENT...
	servers_stop
	try "$*" cfs "$@" --config 1.conf --yes
	start_alone 1
}
accept() { try "it is accepted" cfs cluster accept --yes "$NODES_ADDR"; }

servers_begin
server_make 1 ""
health_expect healthy 0 1
try "a backup without shards is taken" cfs meta backup plain "$NODES_ADDR"
try "a shard is added" shard add
cluster_mount a
shards_volumes a 1
head -c 3M /dev/urandom | tee data a/v1/kept >a/v1/deleted
cluster_umount a
try "a backup is taken" cfs meta backup saved "$NODES_ADDR"

restart_after meta restore saved
cluster_mount a
before=$(objects 1)
rm a/v1/deleted
cluster_umount a
wait_for 75 holds_fewer 1 "$before"
try "shard 1 frees nothing" test "$(objects 1)" -ge "$before"
restart_after meta restore saved.shard1
try "shard 1 runs" wait_for 30 shard_is_on 1 1
cluster_mount a
try "the hold of shard 0 has kept the data of its backup" cmp data a/v1/deleted
cp data a/v1/later
cluster_umount a

for backup in saved plain; do
	restart_after meta restore $backup
	says "health names the member that '$backup' lacks" "shard 1 has journals.*9511"
	accept
	sleep 3 # the eraser looks every 2 s
	restart_after cluster recover --shard 1
	try "shard 1 runs" wait_for 30 shard_is_on 1 1
	cluster_mount a
	try "... with its newest file" wait_for 20 cmp data a/v1/later
	cluster_umount a
done
accept

cluster_mount a
rm -r a/v1
cluster_umount a
one_member() { [ -d "$(echo state1/member-*)" ]; }
try "former members are erased" wait_for 30 one_member
member=$(echo state1/member-*)
mkdir "$member/busy"
mount -t tmpfs none "$member/busy"
try "the shard is removed" shard remove 1
says "health reports a failure to erase" "shard 1: cannot erase a former member"
umount "$member/busy"
restart_after meta restore saved.shard1
says "health reports a rejected recovery" "shard 1: its recovery was rejected"
try "it is abandoned" shard abandon 1
says "the cluster is healthy" "^health +healthy"
try "the erasure is repeated" wait_for 20 test ! -e "$member"
servers_stop
done_testing
