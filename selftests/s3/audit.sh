#!/bin/bash
# A long listing delays neither flush, health nor deletions, and resumes after a restart.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

s3_start fake
cluster_start 512M
settings=("blob_size = 4M" "mode = tiered")
tier_restart "${settings[@]}"
cluster_mount a
tier_write a/data 240
try "60 blobs are uploaded" tier evict a/data
last=$(tier_blobs | tail -n 1)

s3_fault short_pages verb=LIST key=blobs/ keys=1
s3_fault latency verb=LIST key=blobs/ ms=1500
s3_count_reset
try "a flush succeeds" tier flush a
pages=$(s3_count LIST blobs/)
try "without a whole listing" test "$pages" -lt 40
s3_fault_clear
s3_fault short_pages verb=LIST key=blobs/ keys=1
s3_fault hang verb=LIST key=blobs/ skip=$((61 - pages))
cluster_stop
s3_rm "$last"
cluster_restart
tier_expect_health "a new leader goes on from there, and finds a missing blob" "missing or corrupt blobs in S3: 1"

s3_fault_clear
s3_fault hang verb=LIST key=blobs/
s3_count_reset
timeout 2 "$T_BIN/claudefs" s3 flush a >/dev/null 2>&1
rm a/data
try "dead blobs are deleted while a listing hangs" wait_for 120 s3_has_none fs/blobs/
try "in batches" test "$(s3_requests DELETE blobs/)" -le 6
s3_fault_clear
tier_write a/more 400
tier evict a/more >/dev/null
s3_fault no_batch
s3_fault latency verb=DELETE key=blobs/ ms=1200
s3_count_reset
rm a/more
try "a slow store without DeleteObjects gets there too" wait_for 180 s3_has_none fs/blobs/
is "$(s3_count DELETE 'blobs/[0-9a-f]* latency$')" 100 "with one DELETE for each blob"
s3_fault_clear
tier_expect_health "all is well again" "health +healthy"
is "$(tier_value 's["activity"]["deleted_orphans"]')" 0 "no deleted blob is taken for an orphan"
cluster_end
try "fsck" cluster_fsck
done_testing
