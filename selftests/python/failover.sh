#!/bin/bash
# Training survives SIGKILL of its own process, and of the leader during an epoch and a save.
# lane: long
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/python.sh"

python_use test
python_install
servers_begin
servers_three
python_test killed.py
for during in an_epoch a_save; do
	leader=$(servers_leader)
	T_LEADER_PID=$(cluster_pid "server$leader") python_test "failover.py::test_leader_killed_during_$during"
	cluster_reap "server$leader" 137
	server_start "$leader"
	try "the server returns" wait_for 60 servers_up
done
servers_stop 1 2 3
cluster_end
done_testing
