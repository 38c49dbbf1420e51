#!/bin/bash
# latency.sh: the p99 of creates on one server, idle and while another mount writes at full speed.
. "$T_TOP/tools/bench/harness/part.sh"

measure() { # TEXT
	local _
	rm -f idle busy
	cluster_mount meta
	cluster_mount bulk
	favour meta
	for _ in 1 2 3; do
		create_p99 2000 >>idle && bulk_start 128 && create_p99 2000 >>busy && bulk_stop || exit 1
	done
	row "create p99, $1: $(median busy) us to $(median idle) idle" "$(median busy)" "$(median idle)" '<=' 3
	cluster_umount meta
	cluster_umount bulk
}

servers_begin
CLUSTER_ADDR=$NODES_ADDR SERVER_SIZE=4G
server_make 1 ''
health_expect healthy 0 1
measure "journal and data on one target"

servers_stop 1
rm -r 1.img state1
mkdir memory && mount -t tmpfs tmpfs memory || exit 1 # stands in for a second drive
T_DIR=$T_DIR/memory SERVER_SIZE=1G server_format 1
sed -i 's|/1.img$|/memory/1.img|' 1.conf
server_format 2
printf '[target.1]\npath = %s\n' "$T_DIR/2.img" >>1.conf
server_start 1
wait_for 60 target drain 1 && wait_for 120 nodes_settled || exit 1
measure "journal on a target in memory"
finish
