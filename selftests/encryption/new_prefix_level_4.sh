#!/bin/bash
# Below format level 5, a take-over waits until the data key has been copied or abandoned, also if
# key_file has been forgotten.
# lane: ci
# parallel: yes
# timeout: 600
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/s3.sh
. "$T_TOP/selftests/lib/s3.sh"
# shellcheck source=selftests/lib/tier.sh
. "$T_TOP/selftests/lib/tier.sh"
# shellcheck source=selftests/encryption/lib.sh
. "$T_TOP/selftests/encryption/lib.sh"

has_level_4() { [ "$(cluster_status 's["node"]["format_level"]')" = 4 ]; }

create_keys key
s3_start fake
T_BIN=$T_PROGS/../level_4 cluster_start 256M
try "the cluster has level 4" wait_for 30 has_level_4
restart_on fs key
store_in_bucket first

restart_on copied ''
fails "a take-over without key_file is refused" 'blobs are encrypted: set key_file' take_over
restart_on copied key
fails "so is one without the data key" 'copy data-key/0 from the old prefix' take_over
try "the prefix stays empty" s3_has_none copied/
copy_keys fs copied data-key/0
try "it works with a copy of the data key" take_over
store_in_bucket second
try "the old blobs are copied" copy_keys fs copied blobs/
restart_on copied key
cluster_mount a
for name in first second; do try "the $name file is intact" wait_for 60 tier_verify a/$name 1; done
cluster_umount a

restart_on plain ''
try "encryption is abandoned on request" take_over --abandon-key
store_in_bucket unencrypted
restart_on plain2 ''
try "a plain cluster then takes over a prefix" take_over
store_in_bucket unencrypted

restart_on fresh key
try "the key is abandoned on request" take_over --abandon-key
id=$(data_key_id fresh)
try "the prefix has a new one" test "$id" != "$(data_key_id fs)"

try "the cluster is finalized" cfs cluster finalize "$CLUSTER_ADDR"
store_in_bucket third
restart_on last key
try "from then on a take-over needs no copy" take_over
is "$(data_key_id last)" "$id" "the prefix has the cluster's data key"
cluster_stop
done_testing
