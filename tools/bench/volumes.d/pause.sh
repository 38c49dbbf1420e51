#!/bin/bash
# pause.sh: the longest call during a snapshot of much dirty data: of the program that keeps
# overwriting that data at full speed, and of one that writes small files on another mount.
. "$T_TOP/tools/bench/volumes.d/lib.sh"

cluster_start "$((1024 + 6 * DIRTY_MIB))M"
cluster_mount writer "writeback_delay=3600,dirtysize=$((3 * DIRTY_MIB))M,cachesize=$((6 * DIRTY_MIB))M"
cluster_mount other
cluster_mount admin
user_dir writer
result=$(python3 "$T_TOP/tools/bench/volumes.d/pause.py" "$DIRTY_MIB" "$T_DIR") || exit 1
read -r dirty_bytes snapshot_us bulk_us small_us <<<"$result"
row "dirty data at a snapshot that took $((snapshot_us / 1000)) ms, MiB" "$dirty_bytes" $((1 << 20)) '>=' "$DIRTY_MIB"
row "longest write of its writer, ms" "$bulk_us" 1000 '<=' 200
row "longest call of another client in that directory, ms" "$small_us" 1000 '<=' 200
finish
