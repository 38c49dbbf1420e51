#!/bin/bash
# epoch.sh: a DataLoader epoch. Each round has new clients and an empty page cache.
. "$T_TOP/tools/bench/python.d/lib.sh"

. "$T_TOP/tools/bench/peers.d/moosefs.sh"
# What moosefs.sh expects. MooseFS refuses 127.0.0.1; the address exists only in this namespace.
address=192.0.2.1 state=$T_DIR/moosefs-state mnt=$T_DIR/moosefs
client_address=$address
start_daemon() { "$@" & }
start_client() { start_daemon "$@" && wait_for 60 cluster_mounted "$mnt"; }
wait_until() { wait_for "$@"; }
run() { "$@"; }
note() { diag "$@"; }

cluster_start "$((FILES * 150 / 1024 + 2048))M"
cluster_mount mount nowsync
workload epoch write mount/data
cluster_umount mount
workload epoch write local/data
if hash mfsmaster mfschunkserver mfsmount; then
	mkdir -p "$state/data" "$mnt"
	ip address add "$address/32" dev lo && moosefs_start && moosefs_mount && moosefs_prepare || exit
	workload epoch write "$mnt/data"
	umount "$mnt" || exit
fi

for ((round = 0; round < ROUNDS; round++)); do
	workload epoch read "$URL/data" >>package.rates
	workload epoch read local/data >>local.rates
	cluster_mount mount cachesize=16G
	workload epoch read mount/data >>mount.rates
	cluster_umount mount
	[ -d "$mnt" ] || continue
	moosefs_mount && workload epoch read "$mnt/data" >>moosefs.rates && umount "$mnt" || exit
done
rate_row "epoch of $FILES files, to a mount" files/s package.rates mount.rates 2
if [ -d "$mnt" ]; then
	rate_row "epoch of $FILES files, to MooseFS" files/s package.rates moosefs.rates 4
else
	echo "MooseFS is left out: install moosefs-master, moosefs-chunkserver and moosefs-client" >&3
fi
rate_row "epoch of $FILES files, to $LOCAL_FS" files/s package.rates local.rates 0.7
finish
