#!/bin/bash
# A metadata backup restores files whose packs were compacted after it.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/packing/lib.sh"

restart_with() { # SED-COMMAND, for the configuration
	cluster_umount a
	cluster_stop
	sed -i "$1" claudefsd.conf
	cluster_restart
	cluster_mount a
}

dead_objects() { cluster_status 's["shard"]["dead_objects"]'; }

pack_start
cluster_mount a
cd "$T_DIR" || exit 1
pack_populate model 1 200
cp -r model a/tree
claudefs volume pack a/tree 2>/dev/null
pack_remount a
try "the files are packed" wait_for 60 pack_reaches files 200
try "a backup is taken" claudefs meta backup image "$CLUSTER_ADDR"
restart_with 's/^\[server\]/&\ncompact = off/' # or a new pack could lose its files, and die
find a/tree model -type f ! -name '*0' -delete
restart_with ''
emptied=$(number dead_objects) # packs that had none of the remaining files
restart_with '/^compact = off/d'
try "the remaining files move to a new pack" wait_for 60 pack_reaches moved_files 15
try "their old packs are retained" test "$(number dead_objects)" -le "$emptied"
cluster_umount a
cluster_stop
try "the backup is restored" claudefs meta restore --config claudefsd.conf --yes image
cluster_restart
cluster_mount a
is "$(pack_sums a/tree | grep '0$')" "$(pack_sums model)" "it has the unchanged files"
cluster_umount a
cluster_stop
try "fsck finds nothing wrong" cluster_fsck
cluster_end
done_testing
