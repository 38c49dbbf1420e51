#!/bin/bash
# Reads and pin fetch small files with their neighbours, and random reads fetch only their blocks.
# A second epoch returns to flash.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

files=$(long 600 10000) samples=$(long 200 1000) large_mib=$(long 64 256)
on_flash() { [ "$(tier_where 's["evicted_bytes"]' "$1")" = 0 ]; }

s3_start fake
cluster_start 1G
tier_restart "upload_seconds = 3600"
cluster_mount a nowsync
tier_reads write a/read "$files" 16384
tier_write a/large "$large_mib"
tier_reads write a/pinned "$files" 16384
tier_evict a
tier_remount a

s3_count_reset
try "the files are read in order" tier_reads read a/read "$files" 16384
tier_at_most "GETs for $files files" $((files / 20)) "$(s3_requests GET blobs/)"
is "$(tier_value 's["promoting_bytes"] + s["activity"]["promoted_bytes"]')" 0 "that promotes nothing"
tier_remount a
try "they are read again" tier_reads read a/read "$files" 16384
try "and return to flash" wait_for 60 on_flash a/read

s3_count_reset
try "the other files are pinned" tier pin a/pinned
tier_at_most "GETs for pinning them" $((files / 20)) "$(s3_requests GET blobs/)"
s3_count_reset
try "they are intact" tier_reads read a/pinned "$files" 16384
is "$(s3_requests GET blobs/)" 0 "and on flash"

try "pages of a large file are read" tier_reads sample a/large "$samples"
tier_at_most "KiB fetched for each" 128 $(($(s3_bytes GET blobs/) / samples / 1024))
cluster_end
done_testing
