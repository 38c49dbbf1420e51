#!/bin/bash
# Packs in an encrypted bucket: they are read and compacted after eviction, and restored from it.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/packing/lib.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/encryption/lib.sh"

cd "$T_DIR" || exit 1
create_keys key
s3_start fake
cluster_start 512M
set_key key
pack_configure
tier_restart "checkpoint_seconds = 86400"
cluster_mount a
pack_populate model 1 199
printf "$MARKER%.0s" {1..50} >model/d0/f200
cp -r model a/tree
claudefs volume pack a/tree 2>/dev/null
pack_remount a
try "the files are packed" wait_for 60 pack_reaches files 200
try "and uploaded" tier flush a
tier_evict a/tree
fails "the bucket shows none of their data" '' shows_marker s3/objects
is "$(pack_info 'j["s3_only_bytes"]' a/tree/d0/f200)" "$(stat -c %s model/d0/f200)" "a file is only there"
pack_remount a
is "$(pack_sums a/tree)" "$(pack_sums model)" "all are read from there"

tier_evict a/tree
find a/tree model -type f ! -name '*0' -delete
try "the rest of an evicted pack moves to a new one" wait_for 60 pack_reaches moved_files 15
try "a recovery point is made" tier flush a
cluster_umount a
cluster_stop
try "fsck finds nothing wrong" cfs fsck --config claudefsd.conf --read-s3
try "the cluster is restored" cfs s3 restore --config claudefsd.conf --take-over --no-owner-check --force
cluster_restart
cluster_mount a
is "$(pack_sums a/tree)" "$(pack_sums model)" "with the packed files"
cluster_umount a
cluster_stop
try "fsck finds nothing wrong then" cfs fsck --config claudefsd.conf --read-s3
cluster_end
done_testing
