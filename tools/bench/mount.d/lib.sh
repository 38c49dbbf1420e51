# lib.sh: mounts ClaudeFS, a new ext4 on the same disk, and a null FUSE file system.
# shellcheck shell=bash
. "$T_TOP/tools/bench/harness/part.sh"

# Sets the microseconds of a round trip on loopback, and of one with a journal write.
# shellcheck disable=SC2034 # for the parts
measure_floors() {
	floor "$T_DIR" "$DURATION" >floors && cat floors >&3 || exit 1
	round_trip_us=$(awk '$1 == "loopback" { print int(1e6 / $2) }' floors)
	durable_us=$((round_trip_us + $(awk '$1 == "journal" { print int(1e6 / $3) }' floors)))
}

mkdir ext4
truncate -s 20G disk.img
mkfs.ext4 -q -F -E lazy_itable_init=0,lazy_journal_init=0 disk.img || exit 1
mount -o loop disk.img ext4 || exit 1
null_mount null
T_MOUNT_OPTS=cachesize=4G${T_MOUNT_OPTS:+,$T_MOUNT_OPTS}
cluster_start 16G
cluster_mount claudefs
user_dir claudefs ext4 null
