#!/bin/bash
# `claudefs meta restore` finds data that has moved to S3 since the backup, names files whose blobs
# are gone, and deletes no blob until the restore is accepted.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/recover.sh"

evict() { # FILE MIB: that are evicted in all afterwards
	try "$1 is evicted" tier evict "$1"
	tier_expect "... and off flash" "s['evicted_bytes'] == $2 * M"
}
has_blobs() { [ "$(tier_blobs | wc -l)" = "$1" ]; }

s3_start fake
cluster_start 512M
tier_restart "mode = tiered" "cold_seconds = 3600"
cluster_mount a
for name in lost moved freed; do tier_write a/$name 4; done
evict a/lost 4
first_blob=$(tier_blobs)
evict a/freed 8
try "a backup is taken" cfs meta backup image "$CLUSTER_ADDR"
evict a/moved 12
tier_write a/later 4
evict a/later 16
cluster_umount a
cluster_stop
s3_rm "$first_blob"

is "$(cfs meta restore --config claudefsd.conf --yes image | grep -E '^(lost|unreachable):')" \
	"lost: /lost" "the restore names only the file whose blob is gone"
cluster_restart
cluster_mount a
try "data that was evicted after the backup is readable" tier_verify a/moved 4
try "the lost file gives an error" unreadable a/lost
tier_expect_health "the bucket is ahead" "take-over"
rm a/lost a/freed
try "the server takes the bucket over" tier take-over --force "$CLUSTER_ADDR"
sleep 45 # twice a blob's quarantine
try "no blob is deleted" has_blobs 3
try "the restore is accepted" cfs cluster accept --yes "$CLUSTER_ADDR"
try "the blobs that no file needs are deleted" wait_for 240 has_blobs 1
tier_remount a
try "the other one is intact" tier_verify a/moved 4
cluster_end
try "fsck" cluster_fsck
done_testing
