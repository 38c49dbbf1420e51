#!/bin/bash
# The data key belongs to the cluster: a new prefix gets it, and one with another key is refused.
# lane: ci
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/encryption/lib.sh"

is_refused() { # PREFIX KEY MESSAGE
	restart_on "$1" "$2"
	fails "a take-over of '$1' is refused: $3" "$3" take_over
	try "nothing is uploaded" s3_has_none "$1/blobs/"
}
is_active() { tier_expect "$1" 's["state"] == "active"'; }

create_keys key new other
cp key old
s3_start fake
cluster_start 256M
restart_on fs key
store_in_bucket first
id=$(data_key_id fs)

cluster_stop
try "the key is changed" cfs key change --config claudefsd.conf new
s3_rm fs/data-key/1
cluster_restart
store_in_bucket second
cluster_stop
s3_rm fs/data-key/0 && s3_rm fs/data-key/1
set_key new
cluster_restart
is_active "the metadata and the new key replace both lost copies of the data key"

is_refused empty '' 'blobs are encrypted: set key_file'
is_refused empty old "data is encrypted with key $(key_id new)"
try "the prefix stays empty" s3_has_none empty/
copy_keys fs moved blobs/
restart_on moved new
try "a prefix that has only the blobs is taken over" take_over
is "$(data_key_id moved)" "$id" "it has the cluster's data key"
store_in_bucket third

restart_on empty new
try "an empty prefix is taken over" take_over
store_in_bucket fourth
try "the old blobs are copied there afterwards" copy_keys moved empty blobs/
restart_on empty new
cluster_mount a
for name in first second third fourth; do try "the $name file is intact" wait_for 60 tier_verify a/$name 1; done
cluster_umount a

restart_on fresh other
try "a lost key is abandoned on request" take_over --abandon-key
store_in_bucket fifth
try "the prefix has a new data key" test "$(data_key_id fresh)" != "$id"
cat new other >both
restart_on empty both
tier_expect_health "the abandoned key's prefix is refused" 'another data key'
fails "so is its take-over" 'another data key' take_over
restart_on fresh other
is_active "the cluster returns to its own"
cluster_mount a
try "the last file is intact" tier_verify a/fifth 1
cluster_umount a
cluster_stop
done_testing
