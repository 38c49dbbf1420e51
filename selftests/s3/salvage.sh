#!/bin/bash
# A blob that is lost during the repair of another one is uploaded again without a flush.
# lane: long
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

is_uploading() { [ "$(s3_count PUT blobs/)" -gt 0 ]; }
tier_start 256M "mode = tiered"
cluster_mount a
for file in first second; do
	tier_write "a/$file" 1
	try "the $file file is uploaded" tier flush a
done
cluster_umount a
mapfile -t blobs < <(tier_blobs)
is "${#blobs[@]}" 2 "each has a blob"

s3_rm "${blobs[0]}"
s3_count_reset
s3_fault hold verb=PUT key=blobs/
tier_restart "mode = tiered"
try "the repair of the first begins" wait_for 60 is_uploading
s3_rm "${blobs[1]}"
tier_expect "the audit reports the second meanwhile" 's["blobs"]["damaged"] == 2'
s3_fault_clear
tier_expect "both are repaired" 's["blobs"]["damaged"] == 0'

cluster_mount a
try "both files leave flash" tier evict a
for file in first second; do try "the $file one is intact" tier_verify "a/$file" 1; done
cluster_end
done_testing
