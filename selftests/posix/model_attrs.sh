#!/bin/bash
# Every operation of the model changes mtime, ctime and st_blocks exactly when it does on ext4, and
# write-back (by fsync, or by a recall from the second mount) changes none of them.
# lane: long
# parallel: yes
# timeout: 400
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

[ -w /dev/loop-control ] || skip_all "no loop devices for the ext4 oracle"
mkdir "$T_DIR/oracle"
truncate -s 256M "$T_DIR/oracle.img"
mkfs.ext4 -q -b 4096 -I 256 "$T_DIR/oracle.img"
try "mount the ext4 oracle" mount -o loop "$T_DIR/oracle.img" "$T_DIR/oracle" || exit 1
cleanup umount "$T_DIR/oracle"
cluster_start
cluster_mount a
cluster_mount b
model() { tap_from "$T_PROGS/model" --attrs --ops "${T_OPS-1500}" --oracle "$T_DIR/oracle" "$@"; }
for seed in $(seeds 31 32); do
	model --seed "$seed" --dirs "$T_DIR/a" || break
	model --seed "$seed" --procs 2 --dirs "$T_DIR/a" "$T_DIR/b" || break
done
cluster_end
done_testing
