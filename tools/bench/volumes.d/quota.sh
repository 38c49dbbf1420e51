#!/bin/bash
# quota.sh: creates at depth 10 under a quota, beside the latest release without one. The rounds
# alternate, each on a new server.
. "$T_TOP/tools/bench/volumes.d/lib.sh"

dir=a/1/2/3/4/5/6/7/8/9 # mdbench adds a level
measure() { # LABEL
	local programs=$T_BIN
	[ "$1" != base ] || programs=$BASE_BIN
	rm -rf store.img state
	T_BIN=$programs cluster_start 4G
	T_BIN=$programs cluster_mount a
	user_dir $dir || return
	[ "$1" = base ] || claudefs quota set a/1 --bytes 1T --inodes 1000000000 || return
	T_BIN=$programs stall_start
	file_rates "$1" $dir mkdir,create && stall_stop || return
	[ "$1" != base ] || sed -i '$d' stalls
	cluster_umount a
	cluster_umount other
	cluster_stop
}

take_turns measure base limited
rate_row "create at depth 10 under a quota" op/s limited.create base.create 0.9
stall_row "these creates"
finish
