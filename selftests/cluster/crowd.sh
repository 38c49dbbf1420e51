#!/bin/bash
# Hundreds of sessions return to a new leader with all their leases, and a mount among them goes on.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/crowd.sh"

cd "$T_DIR" || exit 1
servers_begin
SERVER_LINES="lease_ms = 60000" servers_three
cluster_mount a
try "300 sessions take 10 leases each" crowd_start a 300 10
leader=$(servers_leader)
cluster_kill9 "server$leader"
try "the mount goes on after the leader's death" mkdir a/after
like "$(crowd_result)" '^[0-9]+ 0 0$' "all are served again, and none has lost anything"
is "$(server_status "$(servers_leader)" 's["shard"]["sessions"], s["shard"]["file_leases"] >= 3000')" "301 True" \
	"the new leader knows them"
crowd_stop
cluster_end
done_testing
