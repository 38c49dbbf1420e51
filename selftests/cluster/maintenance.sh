#!/bin/bash
# A node in maintenance is not rebuilt, under the next leader either, until that is ended or over.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

SERVER_SIZE=256M
nodes_three $'copies = 2\ndown_out_seconds = 1'
nodes_add_storage 4
nodes_add_storage 5
try "the cluster settles" wait_for 60 nodes_settled

like "$(node maintenance 9 on)" 'node 9 is not a member' "an unknown node is refused"
for time in 8d 0s 90 1.5h -1h 99999999999999999999d; do
	like "$(node maintenance --for=$time 4 on)" 'from 1s to 7d' "--for $time is refused"
done
is "$(node maintenance 4 on)" "" "maintenance begins"
like "$(node_field 4 maintenance_seconds)" '^3[0-9]{3}$' "... for an hour"
like "$(node ls | grep '^4 ')" ' 2[-0-9]+T[:0-9]+Z$' "node ls shows its end"
like "$(health "$(servers_leader)")" 'warning +node 4 .* is in maintenance until' "so does health"

# Node 5 goes down later than node 4, so its rebuild shows that node 4's was due.
leader=$(servers_leader)
servers_stop 4 "$leader"
NODES_ADDR=127.0.0.1:951$((leader % 3 + 1))
servers_stop 5
try "the next leader rebuilds a node that is not in maintenance" wait_for 60 node_is 5 out
is "$(node_field 4 placement)" in "... but not the one that is"
is "$(node maintenance 4 off)" "" "maintenance ends"
try "the node is rebuilt" wait_for 60 node_is 4 out

for i in 4 5 "$leader"; do server_start "$i"; done
try "the cluster settles" wait_for 60 nodes_settled
is "$(node maintenance --for 5s 4 on)" "" "a short maintenance begins"
servers_stop 4
try "the node is rebuilt when it is over" wait_for 60 node_is 4 out
is "$(node_field 4 maintenance_until)" None "... and no longer shown in maintenance"
servers_stop 1 2 3 5
cluster_end
done_testing
