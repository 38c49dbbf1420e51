#!/bin/bash
# Of two recoveries, the one that starts first wins. Changes that a fenced server has acknowledged
# are not discarded unasked, and what it discards can be restored.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
. "$T_TOP/selftests/lib/recover.sh"
servers_begin
CLUSTER_ADDR=127.0.0.1:9511

generation_of() { server_status "$1" 's["node"]["generation"]'; }
rejoin() { for i; do try "server $i rejoins" cfs cluster rejoin --config "$i.conf" --yes; done; }

for i in 1 2 3; do
	two_disks $i 'members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513'$'\ncopies = 3'
done
start 1 2 3
settled "the cluster is healthy"
write_files old
sleep 1 # until every server has the last entry
servers_stop

save before {1,2,3}.{img,data} state{1,2,3}
for i in 1 2 3; do
	cfs cluster recover --config $i.conf --yes >recover$i.log &
	pids[i]=$!
done
wait "${pids[@]}"
for i in 1 2 3; do
	start_alone $i
	generation_of $i >>generations
	servers_stop $i
done
is "$(sort -u generations | wc -l)" 3 "simultaneous recoveries have different generations"
put_back before {1,2,3}.{img,data} state{1,2,3}

for i in 1 2 2; do try "server $i is recovered" cfs cluster recover --config $i.conf --yes; done
start_alone 1
rejoin 3
start 3
write_files won
refuses 2 "follows another recovery" "the later recovery does not start beside the serving one"
rejoin 2
start 2
try "it follows the winner" wait_for 120 voters_are 1 3
try "the recovery is accepted" cfs cluster accept --yes 127.0.0.1:9511
settled "the cluster is healthy again"
servers_stop 1
CLUSTER_ADDR=127.0.0.1:9512,127.0.0.1:9513
nodes_verify "the other two serve all files"
servers_stop 2 3

try "server 1 is recovered again" cfs cluster recover --config 1.conf --yes
sleep 1 # generations count seconds
start 2 3
wait_for 60 servers_led
write_files late
start 1
for i in 2 3; do
	try "server $i is fenced" wait_for 60 tap_gone "$(cluster_pid server$i)"
	cluster_reap server$i 1
done
declines "17 files or directories were changed here after the recovery" "later changes are protected" \
	cluster rejoin --config 2.conf --yes
rm state2/discarded-*.meta
for i in 2 3; do try "server $i is forced" cfs cluster rejoin --config $i.conf --yes --force; done
servers_stop 1
try "the discarded metadata is restored" cfs meta restore --config 2.conf --yes state2/discarded-*.meta
start_alone 2
rejoin 1
start 1 3
try "there are three voters" wait_for 120 voters_are 2 3
nodes_verify "it has the later files"
servers_stop
done_testing
