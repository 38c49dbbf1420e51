#!/bin/bash
# Blobs that only an added shard has keep their data key too, and that shard uses no other.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/encryption/lib.sh"

create_keys key other
cat key other >both
s3_start fake
cluster_start 512M
restart_on fs key
try "a shard is added" wait_for 60 cfs shard add "$CLUSTER_ADDR"
cluster_mount a
try "it gets a volume" cfs volume create a/volume --shard 1
cluster_umount a
store_in_bucket volume/first
try "shard 0 has no blob" s3_has_none fs/blobs/

restart_on second key
try "an empty prefix is taken over" take_over
is "$(data_key_id second)" "$(data_key_id fs)" "it has the cluster's data key"

restart_on fresh other
try "both shards abandon that key on request" take_over --abandon-key
store_in_bucket volume/second
restart_on second both
tier_expect_health "the added shard refuses the abandoned key" 'shard 1[^!]*another data key'
fails "so does a take-over" 'another data key' take_over
cluster_stop
done_testing
