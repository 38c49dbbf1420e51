#!/bin/bash
# Three servers: what the released commit stored opens whole in this build, after a clean stop and
# after kill -9, through the current and the released client, and with any one server down.
# lane: long
# upgrade: 0.1b,0.2,0.3,0.4,0.5
# timeout: 1800
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/servers.sh
. "$T_TOP/selftests/lib/servers.sh"
# shellcheck source=selftests/upgrade/lib.sh
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin
servers_begin
SERVER_LINES=$'checkpoint_bytes = 1M\nlease_ms = 4000'

# Server 3 comes back with the released program, which cannot apply a current leader's log.
straggler() {
	load_advances kill "two current servers carry the load" 0 1
	released server_start 3
	try "a released server stops at the first newer log entry" wait_for 60 tap_gone "$(cluster_pid server3)"
	cluster_reap server3 1
	diag "$(grep ' error: ' claudefsd3.log)"
}

for how in stop kill; do
	SERVERS=()
	released servers_three
	upgrade_write $how
	for i in 1 2 3; do
		if [ $how = stop ]; then servers_stop $i; else cluster_kill9 server$i; fi
	done

	server_start 1
	server_start 2
	[ $how = stop ] || [ "${UPGRADE_FROM-}" ] || straggler
	server_start 3
	try "$how: the current servers form the cluster" wait_for 60 servers_up
	upgrade_check $how
	for i in 1 2 3; do
		servers_stop $i
		try "$how: fsck passes on server $i" server_fsck $i
		try "$how: the other two have a leader" wait_for 60 servers_led
		released cluster_mount old
		upgrade_verify old "$how: everything is readable without server $i"
		cluster_umount old
		server_start $i
		try "$how: server $i rejoins" wait_for 60 servers_up
	done
	servers_stop 1 2 3
	cluster_end
	rm -r state[123] [123].img
done
done_testing
