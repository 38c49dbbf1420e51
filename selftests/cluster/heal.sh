#!/bin/bash
# Lost storage nodes are rebuilt on the survivors, one after the other, also across an election.
# One that returns gets its share back, and no object is left over.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

rebuilt() { # TARGET: the cluster stays degraded while it is down
	local report
	report=$(health 1)
	[[ $report = *"target $1 of 127.0.0.1:951$1 is down, and its data has been rebuilt"* &&
		$report = *"0 degraded, 0 unreachable, 0 lost"* ]]
}

nodes_three $'copies = 2\ndown_out_seconds = 3'
nodes_add_storage 4
nodes_add_storage 5
health_expect healthy 0 4
cluster_mount a
health_write_files 200
nodes_sums a >sums
cluster_umount a
try "the cluster settles" wait_for 120 nodes_settled
like "$(objects_on 4)" '^[1-9][0-9]+$' "a storage node holds data"
like "$(node ls)" '4 +127.0.0.1:9514 +storage +- +up +in' "node ls shows it"

cluster_kill9 server4
health_expect degraded 1 1
try "the lost node is marked out" wait_for 60 node_is 4 out
leader=$(servers_leader)
cluster_kill9 "server$leader"
server_start "$leader"
try "the next leader restores the redundancy" wait_for 120 rebuilt 4
like "$(health 1)" "target 4 of 127.0.0.1:9514 is down, and its data has been rebuilt" "health still names it"
is "$(node_field 4 groups)" 0 "no group uses it"

cluster_kill9 server5
nodes_verify "a second loss after the rebuild loses nothing"
try "the second node is marked out" wait_for 60 node_is 5 out
try "and rebuilt" wait_for 120 rebuilt 5
is "$(node remove 5)" "" "a dead node is removed"
try "and forgotten" wait_for 30 node_is 5 ""

server_start 4
try "a node that returns is in again" wait_for 30 node_is 4 in
try "the cluster settles again" wait_for 120 nodes_settled
like "$(node_field 4 groups)" '^(9|10)[0-9]$' "it has a quarter of the 384 slots"
exactly_two_replicas() { [ $(($(objects_on 1) + $(objects_on 2) + $(objects_on 3) + $(objects_on 4))) = 400 ]; }
try "every object is stored exactly twice" wait_for 120 exactly_two_replicas
is "$(node ok-to-stop 2)" "server 2 can be stopped" "a server may stop"
servers_stop 2
nodes_verify "everything is readable without it"
servers_stop 1 3 4
for i in 1 4; do try "fsck finds nothing on server $i" server_fsck $i; done
cluster_end
done_testing
