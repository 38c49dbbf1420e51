#!/bin/bash
# A prefix that has plain data refuses a key, and works again without it.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/encryption/lib.sh"

create_keys key
s3_start fake
cluster_start 256M
tier_restart
cluster_mount a
write_markers a
tier_evict a
cluster_umount a
try "a plain bucket shows the marker" shows_marker s3/objects
restart_with_key key
tier_expect_health "a key stops the tier" 'S3 is unavailable: the prefix is not encrypted'
try "no data key is stored" s3_has_none fs/data-key/
restart_on second key
fails "nor can a take-over encrypt the rest of the data" 'blobs are not encrypted' take_over
restart_on fs ''
cluster_mount a
try "the files are intact without the key" has_markers a
cluster_end
done_testing
