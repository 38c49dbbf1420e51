#!/bin/bash
# Three servers: what the released commit stored opens whole in this build, after a clean stop and
# after kill -9. Two of them migrate without the third, and are killed around the raising entry.
# lane: long
# upgrade: 0.1b,0.2,0.3,0.4,0.5
# timeout: 1800
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin
servers_begin
SERVER_LINES=$'checkpoint_bytes = 1M\nlease_ms = 4000'

for how in stop kill; do
	SERVERS=()
	released servers_three
	upgrade_write $how
	for i in 1 2 3; do
		if [ $how = stop ]; then servers_stop $i; else cluster_kill9 server$i; fi
	done
	[ $how = stop ] || upgrade_kill_client

	for i in 1 2; do : >claudefsd$i.log && server_start $i; done
	if [ $how = kill ] && ! is_previous; then
		kill_in_migration server1 server2
		for i in 1 2; do disk_released $i.img && server_start $i; done
	fi
	try "$how: two servers have a leader" wait_for 60 servers_led
	server_start 3
	try "$how: the current servers form the cluster" wait_for 60 servers_up
	upgrade_check $how
	servers_stop 1
	cluster_mount new
	upgrade_verify new "$how: everything is readable without server 1"
	cluster_umount new
	servers_stop 2 3
	for i in 1 2 3; do try "$how: fsck passes on server $i" server_fsck $i; done
	cluster_end
	rm -r state[123] [123].img
done
done_testing
