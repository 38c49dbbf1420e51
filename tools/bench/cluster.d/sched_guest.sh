#!/bin/bash
# sched_guest.sh: in the test VM, the p99 of creates under bulk writes with and without sched_ext.
# The server has one CPU and the clients the other, as if they were two machines.
# shellcheck source=selftests/lib/vm_guest.sh
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse && guest_scratch scratch /mnt && mkdir /mnt/t || exit 1
export T_DIR=/mnt/t T_ISOLATED=''
exec 3>&1 >"$T_DIR/log"
# shellcheck source=tools/bench/cluster.d/lib.sh
. "$T_TOP/tools/bench/cluster.d/lib.sh"

start() { # MODE
	printf '[server]\nlisten = %s\nstate_dir = %s\nsched = %s\ndata_threads = 2\n' \
		"$NODES_ADDR" "$T_DIR/state1" "$1" >1.conf
	printf '[target.%s]\npath = %s\n' 0 "$T_DIR/1.img" 1 "$T_DIR/2.img" >>1.conf
	taskset -pc 0 $$ && server_start 1 && taskset -pc 1 $$ && wait_for 120 target drain 1
}

servers_begin
CLUSTER_ADDR=$NODES_ADDR SERVERS=(1)
server_format 1
server_format 2
for mode in off ext off ext off ext; do
	start $mode || exit 1
	cluster_mount meta
	cluster_mount bulk
	favour meta
	bulk_start 16 && create_p99 400 >>$mode && bulk_stop || exit 1
	[ $mode = off ] || is "$(server_status 1 's["node"]["scheduler"]')" ext "sched_ext is in use" >&2
	cluster_umount meta
	cluster_umount bulk
	servers_stop
done
row "create p99 with sched_ext: $(median ext) us to $(median off) without" "$(median ext)" "$(median off)" '<=' 0.5
done_testing
