#!/bin/bash
# Another program that briefly fills the file system of a sparse target expires no trash.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

mib() { df -m --output="$1" "$2" | tail -n 1; } # FIELD DIRECTORY
is_short() { ((100 * $(mib avail a) < 9 * $(mib size a))); }
is_roomy() { ! is_short; }
trashed() { "$T_BIN/claudefs" trash ls a/v | grep -c old; }
has_expired() { (($(trashed) < 5)); }

cluster_real || skip_all "this would fill a real file system"
mkdir disk
mount -t tmpfs -o size=600m disk disk || skip_all "tmpfs cannot be mounted"
cleanup umount -l "$T_DIR/disk"
truncate -s 512M disk/image
T_TARGETS=$T_DIR/disk/image cluster_start
cluster_mount a
try "a volume" "$T_BIN/claudefs" volume create a/v
try "with a trash" "$T_BIN/claudefs" trash on a/v
for i in {1..5}; do
	dd if=/dev/zero of="a/v/old$i" bs=1M count=1 conv=fsync status=none
	rm "a/v/old$i"
done
fallocate -l "$(($(mib avail disk) - 8))M" disk/other
try "space is short" wait_for 30 is_short
sleep 5 # many passes over the trash
rm disk/other
try "it returns" wait_for 30 is_roomy
is "$(trashed)" 5 "the trash is complete"
try "a file fills the cluster" fallocate -l "$(($(mib avail a) - $(mib size a) / 20))M" a/large
try "the trash expires" wait_for 30 has_expired
cluster_end
done_testing
