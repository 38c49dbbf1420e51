#!/bin/bash
# Three replicas on three servers: writes go on while one is down, and it catches up afterwards.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

nodes_three 'copies = 3'
cluster_mount a
health_write_files 20
is "$(objects_on 1) $(objects_on 2) $(objects_on 3)" "20 20 20" "each server has every object"

cluster_kill9 server3
health_expect degraded 1 1 2
for i in $(seq 10); do
	dd if=/dev/urandom of="a/degraded$i" bs=300k count=1 conv=fsync status=none || not_ok "write $i"
done
dd if=/dev/urandom of=a/file0 bs=5k count=1 conv=fsync,notrunc status=none # staged, then destaged
nodes_sums a >sums
cluster_umount a # a write by the outdated map leaves garbage until its session ends
all_destaged() { [ "$(objects_on 1) $(objects_on 2)" = "31 31" ]; }
try "writes reach the two others" wait_for 30 all_destaged
like "$(node ok-to-stop 2)" "no quorum" "a second server must not stop"

server_start 3
try "the cluster recovers" wait_for 120 nodes_settled
is "$(objects_on 3) $(server_status 3 's["refilled_objects"]')" "31 11" "the server has pulled what it missed"

for i in 1 2; do
	servers_stop "$i"
	health_replace_disk "$i"
	try "a new disk in server $i is filled" wait_for 120 nodes_settled
done
nodes_verify "the data has survived on server 3 alone"
servers_stop
cluster_end
done_testing
