#!/bin/bash
# One server: what the released commit stored opens whole in this build, after a clean stop and after
# kill -9, and with a kill around the raising entry. So do its checkpoint and log alone.
# lane: long
# upgrade: 0.1b,0.2,0.3,0.4,0.5
# timeout: 1800
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/upgrade/lib.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
upgrade_begin
LEASE_MS=4000

for how in stop kill; do
	released cluster_start 2G
	cluster_stop
	sed -i '/^\[server\]/a checkpoint_bytes = 1M' claudefsd.conf
	released cluster_restart
	upgrade_write $how
	if [ $how = stop ]; then cluster_stop; else cluster_kill9 server && upgrade_kill_client; fi
	disk_copy store.img released.img

	if [ $how = stop ]; then
		try "fsck passes before the upgrade" cluster_fsck
		released cluster_restart # fsck has migrated nothing
		cluster_stop
	elif ! is_previous; then
		: >claudefsd.log
		"$T_BIN/claudefsd" --config claudefsd.conf >>claudefsd.log 2>&1 </dev/null &
		echo $! >server.pid
		kill_in_migration server
		disk_released store.img
	fi
	cluster_restart
	upgrade_check $how
	cluster_stop
	try "$how: fsck passes after the upgrade" cluster_fsck

	mv released.img store.img
	rm -r state
	cluster_restart
	cluster_mount new
	try "$how: the released checkpoint and log restore everything" matches new
	cluster_end
	try "$how: fsck passes after that restore" cluster_fsck
	rm -r state store.img
done
done_testing
