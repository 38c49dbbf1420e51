#!/bin/bash
# write.sh: one sequential writer with a final fsync. Three servers with two replicas take turns with
# CephFS on three OSDs. Then, on six nodes, 4+2 takes turns with three replicas.
# shellcheck source=tools/bench/cluster.d/lib.sh
. "$T_TOP/tools/bench/cluster.d/lib.sh"
for file in common processes cephfs; do
	# shellcheck source=/dev/null
	. "$T_TOP/tools/bench/peers.d/$file.sh"
done

write() { # DIRECTORY RESULTS
	files=$((files + 1))
	"$T_BIN/mdbench" -d "$1/$files" -t 1 -L 512 -p seqwrite |
		awk '$1 == "seqwrite" && !$9 { print $8; found = 1 } END { exit !found }' >>"$2" &&
		rm -r "${1:?}/$files" && sync && sleep 2
}

compare() { # TEXT DIRECTORY REFERENCE
	local _
	rm -f ours theirs
	for _ in 1 2 3; do write "$2" ours && write "$3" theirs || exit 1; done
	row "$1: $(median ours) MiB/s to $(median theirs)" "$(median ours)" "$(median theirs)" '>=' 1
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

files=0 SERVER_SIZE=4G
nodes_three 'copies = 2'
cluster_mount a
if command -v ceph-osd ceph-mon ceph-mds ceph-fuse; then
	beside_cephfs
else
	echo 'CephFS is not installed: make bench-peers ARGS="--install --quick" does that' >&3
fi

for i in 4 5 6; do nodes_add_storage $i; done
"$T_BIN/claudefs" member copies 3 "$NODES_ADDR" && "$T_BIN/claudefs" cluster enable erasure "$NODES_ADDR" &&
	mkdir a/coded a/replicated && "$T_BIN/claudefs" layout set a/coded 4+2 &&
	wait_for 300 nodes_settled || exit 1
compare "write, 4+2 to 3 replicas on 6 nodes" a/coded a/replicated
cluster_umount a
servers_stop
done_testing
