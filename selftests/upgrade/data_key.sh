#!/bin/bash
# The data key of a release outlasts the upgrade, and restores of what that release has saved.
# lane: long
# upgrade: 0.5
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/encryption/lib.sh"
: "${UPGRADE_FROM:=0.4}"
. "$T_TOP/selftests/upgrade/lib.sh"

moves_to() { # PREFIX
	store_in_bucket "$1"
	restart_on "$1" key
	try "the prefix '$1' is taken over" take_over
	is "$(data_key_id "$1")" "$(data_key_id fs)" "it has the release's data key"
}

upgrade_begin
create_keys key new
s3_start fake
released cluster_start 256M
released restart_on fs key
released store_in_bucket first
released cluster_mount a
try "the release makes a recovery point" released wait_for 60 tier flush a
cluster_umount a
try "it takes a backup" released cfs meta backup backup "$CLUSTER_ADDR"
try "its prefix is copied" copy_keys fs drill ''

restart_on fs key
try "the key is changed" cfs key change --config claudefsd.conf new
compatible restart_on fs key
tier_expect "the bucket is still in use" 's["state"] == "active"'
restart_on fs key
try "the upgrade is finalized" wait_for 60 cfs cluster finalize "$CLUSTER_ADDR"
moves_to second

cluster_stop
tier_configure claudefsd.conf
try "the release's backup is restored" cfs meta restore --config claudefsd.conf --yes backup
tier_configure claudefsd.conf "prefix = third"
cluster_restart
((release_level >= 5)) ||
	fails "that has no data key, so an empty prefix is refused" 'copy data-key/0' take_over
cluster_stop

tier_configure claudefsd.conf "prefix = drill"
try "the release's recovery point is restored" tier restore --config claudefsd.conf --force --take-over --no-owner-check
cluster_restart
moves_to fourth
copy_keys drill fourth blobs/
restart_on fourth key
cluster_mount a
try "the release's file is intact" wait_for 60 tier_verify a/first 1
cluster_end
done_testing
