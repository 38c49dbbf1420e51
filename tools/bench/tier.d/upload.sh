#!/bin/bash
# upload.sh: the connections that a volume on an added shard uploads with, if each is slow.
. "$T_TOP/tools/bench/tier.d/lib.sh"

# The buffer has space for at least 16 blobs. In tiered mode nothing is uploaded before the flush.
blob_mib=$(sized 64 16) mib=$(sized 2048 192)
SERVER_SIZE=4G
nodes_three "copies = 2$(tier_section "mode = tiered" "blob_size = ${blob_mib}M" "buffer_size = 2G" "${defaults[@]}")"
wait_for 60 "$T_BIN/claudefs" shard add --nodes 1,2,3 "$NODES_ADDR" || exit 1
cluster_mount a
"$T_BIN/claudefs" volume create a/volume --shard 1 || exit 1
dd if=/dev/zero of=a/volume/large bs=1M count="$mib" conv=fsync status=none || exit 1
s3_fault bandwidth verb=PUT kib=8192
s3_count_reset
start=$SECONDS
tier flush a || exit 1
row "$mib MiB uploaded in $((SECONDS - start)) s, at 8 MiB/s each: connections" "$(s3_peak PUT /blobs/)" 1 '>=' 8
cluster_umount a
servers_stop
finish
