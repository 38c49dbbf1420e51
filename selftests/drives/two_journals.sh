#!/bin/bash
# Two of five metadata servers lose their journal disks, and the guide's command replaces both. So
# it does if the second server is gone for good, and is removed.
# lane: long
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

two_are_away() { [ "$(server_status "$(servers_leader)" 'sum(not m["here"] for m in s["members"])')" = 2 ]; }
lose_journals() {
	for i; do cluster_kill9 "server$i" && rm "$i"*.img; done
	try "the leader misses both servers" wait_for 30 two_are_away
}
replace() { wait_for 30 claudefs target replace --config "$1.conf" --size 256M "$1" "$1$2.img"; } # SERVER SUFFIX

SERVER_SIZE=256M SERVER_LINES="lease_ms = 3000"
servers_begin
members=$(for i in 1 2 3 4 5; do printf ' %s' "$i@127.0.0.1:951$i"; done)
for i in 1 2 3 4 5; do server_make $i "members =$members"$'\ncopies = 3'; done
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
health_expect healthy 0 1
cluster_mount a
health_write_files 10
nodes_sums a >sums
cluster_umount a

lose_journals 4 5
for i in 4 5; do
	try "the journal of server $i is replaced" replace $i b || exit
	server_start $i
done
try "the cluster recovers" wait_for 120 nodes_settled

lose_journals 4 5
try "one journal is replaced again" replace 4 c
server_start 4
try "the other server is removed" wait_for 30 node remove --force 5
try "and leaves" wait_for 120 node_is 5 ''
try "the cluster recovers" wait_for 120 nodes_settled
nodes_verify "nothing is lost"
servers_stop 1 2 3 4
done_testing
