#!/bin/bash
# write.sh: one sequential writer with a final fsync. Three servers with two replicas take turns with
# CephFS on three OSDs. Then, on six nodes, 4+2 takes turns with three replicas.
. "$T_TOP/tools/bench/harness/part.sh"
for file in processes cephfs; do
	# shellcheck source=/dev/null
	. "$T_TOP/tools/bench/peers.d/$file.sh"
done

write() { # DIRECTORY
	rates "${1##*/}" "$1/$round" seqwrite -t 1 -L "$MIB" || return
	rm -r "${1:?}/$round" && sync -f . && sleep 2
}

compare() { # TEXT DIRECTORY REFERENCE
	take_turns write "$2" "$3"
	rate_row "$1" MiB/s "${2##*/}.seqwrite" "${3##*/}.seqwrite" 1
}

note() { diag "$@"; }
image_mib() { echo 4096; }

# shellcheck disable=SC2034 # cephfs.sh and processes.sh read these
beside_cephfs() {
	local address=127.0.0.1 backend=cephfs cephfs_osds=3 cephfs_replicas=2
	local work=$T_DIR state=$T_DIR/ceph log=$T_DIR/ceph.log mnt=$T_DIR/cephfs
	mkdir -p "$state/data" "$mnt" && cephfs_start && cephfs_mount || exit 1
	compare "write, 2 replicas on 3 servers to CephFS" a cephfs
	stop_everything
	rm -r "$state"
}

SERVER_SIZE=4G
nodes_three 'copies = 2'
cluster_mount a
if hash ceph-osd ceph-mon ceph-mds ceph-fuse; then
	beside_cephfs
else
	echo 'CephFS is not installed: make bench NAME=peers ARGS="--install --quick" does that' >&3
fi

for i in 4 5 6; do nodes_add_storage $i; done
"$T_BIN/claudefs" member copies 3 "$NODES_ADDR" && "$T_BIN/claudefs" cluster enable erasure "$NODES_ADDR" &&
	mkdir a/coded a/replicated && "$T_BIN/claudefs" layout set a/coded 4+2 &&
	wait_for 300 nodes_settled || exit 1
compare "write, 4+2 to 3 replicas on 6 nodes" a/coded a/replicated
finish
