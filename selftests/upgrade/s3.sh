#!/bin/bash
# Data of the released commit moves to S3, and the released client reads it from there.
# lane: long
# timeout: 900
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin

s3_start fake
released cluster_start 1G
released cluster_mount a
populate a/data
tier_write a/large 20
cluster_sync a
cluster_umount a
released cluster_mount a
manifest a >written
cluster_umount a

tier_restart
cluster_mount a
try "everything is evicted" tier evict a
tier_expect "nothing is left on flash" 's["flash_only_bytes"] + s["cached_bytes"] + s["evicting_bytes"] == 0'
cluster_umount a
released cluster_mount a
try "the released client reads the same files" matches a
try "it writes, too" tier_write a/new 5
cluster_umount a
cluster_mount a
try "that is uploaded" tier flush a
try "and intact" tier_verify a/new 5
cluster_end
try "fsck" cluster_fsck
done_testing
