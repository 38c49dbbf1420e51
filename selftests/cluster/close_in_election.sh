#!/bin/bash
# A client that ends while its shard has no leader leaves no session for the next leader to wait for.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

find_leader() {
	leader=$(servers_leader)
	[[ $leader = [123] ]]
}
sessions() { "$T_BIN/claudefs" client ls --json "$CLUSTER_ADDR" | tr -d ' \n'; }

servers_begin
servers_three
cluster_mount a
wait_for 60 find_leader
cluster_kill9 "server$leader"
cluster_umount a
try "the survivors elect a leader" wait_for 60 servers_led
is "$(sessions)" "[]" "the session is closed"
servers_stop $((leader % 3 + 1)) $(((leader + 1) % 3 + 1))
cluster_end
done_testing
