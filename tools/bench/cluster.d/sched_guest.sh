#!/bin/bash
# sched_guest.sh: in the test VM, the p99 of creates under bulk writes with and without sched_ext.
# The server has one CPU and the clients the other, as if they were two machines. The targets are
# in memory, so that the CPU is the bottleneck. The clock counts instructions, so one round suffices.
# shellcheck source=selftests/lib/vm_guest.sh
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse && mount -t tmpfs tmpfs /mnt && mkdir /mnt/t || exit 1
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

busy_ticks() { awk '$1 == "cpu0" { print $2 + $3 + $4 + $7 + $8, $5 + $6 }' /proc/stat; } # and idle ones

measure() { # MODE
	local _ loads=() before
	for _ in 1 2 3 4; do
		"$T_BIN/object_load" "$NODES_ADDR" 2 &
		loads+=($!)
	done
	sleep 0.3
	before=$(busy_ticks)
	create_p99 400 >"$1" || return
	echo "$before $(busy_ticks)" |
		awk -v m="$1" '{ printf "sched = %s: the server CPU is %.0f %% busy\n", m, 100 * ($3 - $1) / ($3 - $1 + $4 - $2) }' >&3
	kill "${loads[@]}" || return
	wait "${loads[@]}" || true
}

servers_begin
CLUSTER_ADDR=$NODES_ADDR SERVERS=(1) SERVER_SIZE=512M
server_format 1
server_format 2
for mode in off ext; do
	start $mode || exit 1
	cluster_mount meta
	favour meta
	measure $mode || exit 1
	[ $mode = off ] || is "$(server_status 1 's["node"]["scheduler"]')" ext "sched_ext is in use" >&2
	cluster_umount meta
	servers_stop
done
row "create p99 with sched_ext: $(median ext) us to $(median off) without" "$(median ext)" "$(median off)" '<=' 0.5
done_testing
