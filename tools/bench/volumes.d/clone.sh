#!/bin/bash
# clone.sh: a clone of files of 8 KiB, beside cp -a on a nowsync mount until that is durable. Each runs
# once, with empty caches.
. "$T_TOP/tools/bench/volumes.d/lib.sh"

stored() { cluster_status 's["objects"]["received_bytes"]'; }
copy() { "${as_user[@]}" cp -a "$T_DIR"/a/{tree,copy} && claudefs sync a; }

T_MOUNT_OPTS=nowsync
cluster_start "$((4096 + CLONE_FILES / 16))M"
cluster_mount a
user_dir a
rates setup a/tree mkdir,write -t 1 -D 2 -B 10 -n "$CLONE_FILES" -s 8192 && claudefs sync a || exit 1
remount a
T_MOUNT_OPTS='' stall_start
before=$(stored)
clone_us=$(elapsed_us "${as_user[@]}" claudefs clone "$T_DIR"/a/{tree,clone}) &&
	stall_stop || exit 1
copied=$(($(stored) - before))
remount a
copy_us=$(elapsed_us copy) || exit 1
[ "$(find a/clone -type f -size 16 | wc -l)" = "$CLONE_FILES" ] || { echo "the clone lacks files" >&2; exit 1; }
row "cp -a of $CLONE_FILES files to a clone: $((copy_us / 1000)) ms to $((clone_us / 1000))" "$copy_us" "$clone_us" '>=' 20
row "data that the clone copied, bytes" "$copied" 1 '<=' 0
stall_row "the clone"
finish
