#!/bin/bash
# Two of five metadata servers get empty disks at once. They wait while another is down, and then
# both rejoin.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

servers_begin
members=$(for i in 1 2 3 4 5; do printf ' %s@127.0.0.1:951%s' $i $i; done)
for i in 1 2 3 4 5; do server_make $i "members =$members"$'\ncopies = 3'; done
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9514,127.0.0.1:9515
health_expect healthy 0 1
cluster_mount a
health_write_files 30
nodes_sums a >sums
cluster_umount a

servers_stop 3 4 5
for i in 4 5; do
	: >claudefsd$i.log
	health_replace_disk $i
done
for i in 4 5; do
	try "server $i waits for the one that is down" wait_for 60 grep -q 'waiting for the other servers' claudefsd$i.log
done
server_start 3
try "both rejoin and are filled" wait_for 180 nodes_settled
health_expect healthy 0 4 5

servers_stop 1 2
nodes_verify "the three others have the metadata and all data"
servers_stop 3 4 5
cluster_end
done_testing
