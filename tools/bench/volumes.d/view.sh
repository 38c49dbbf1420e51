#!/bin/bash
# view.sh: cold reads of a snapshot, beside the live tree. All inodes of the small files have changed
# since the snapshot.
. "$T_TOP/tools/bench/volumes.d/lib.sh"

cluster_start "$((4096 + MIB + FILES / 32))M"
cluster_mount a
file_rates setup a/tree mkdir,write,seqwrite && mkdir a/tree/.snap/read || exit 1
find a/tree -type f -exec touch -c {} + || exit 1
stall_start
for ((round = 0; round < ROUNDS; round++)); do
	remount a && file_rates live a/tree read,seqread || exit 1
	remount a && file_rates saved a/tree/.snap/read read,seqread || exit 1
done
stall_stop || exit 1
rate_row "read of a snapshot's small files" op/s saved.read live.read 0.8
rate_row "read of 1 MiB of a snapshot" op/s saved.seqread live.seqread 0.8
stall_row "these reads"
finish
