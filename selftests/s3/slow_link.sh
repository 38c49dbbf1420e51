#!/bin/bash
# A bucket behind a slow link makes writers and commands wait, and readers fetch nothing twice.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

s3_start fake
cluster_start 256M
tier_restart "mode = tiered"
cluster_mount a
tier_reads write a/large 48 $((384 << 10))
tier_evict a
tier_remount a
s3_fault shared_bandwidth verb=GET kib=450
s3_count_reset
try "48 readers share a slow link" tier_reads read a/large 48 $((384 << 10)) 48
tier_at_most "GETs" 60 "$(s3_requests GET blobs/)"
s3_fault_clear

tier_restart
s3_fault shared_bandwidth verb=PUT kib=1200
tier_write a/first 176
tier flush a &
flushing=$!
try "a writer waits for uploads that take minutes" tier_write a/second 48
s3_fault_clear
wait $flushing
is $? 0 "and so does a flush"
tier_remount a
try "the file is intact" tier_verify a/second 48
cluster_end
done_testing
