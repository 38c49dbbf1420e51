#!/bin/bash
# A full cluster takes its space back from the trash, oldest entries first.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this would fill a real file system"
cluster_start 512M
cluster_mount a
claudefs trash on a --keep 30d
head -c 20M /dev/urandom >payload
stored=0
while [ $stored -lt 50 ] && dd if=payload of=a/file$stored bs=1M conv=fsync status=none; do
	rm a/file$stored
	stored=$((stored + 1))
done
is $stored 50 "twice the capacity is written and removed"
fails "the oldest file has expired" "not in your trash" claudefs trash restore a/file0
try "the newest has not" claudefs trash restore a/file49
try "and is whole" cmp payload a/file49
cluster_umount a
cluster_stop
try "the state is consistent" cluster_fsck
cluster_end
done_testing
