#!/bin/bash
# A release's recovery point and metadata backup are restored, and migrate at the first start.
# lane: long
# upgrade: 0.2,0.3,0.4,0.5
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
: "${UPGRADE_FROM:=0.1b}"
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin

serves() { # WHAT FILE...
	local file
	cluster_restart
	cluster_mount a
	for file in "${@:2}"; do try "$1: $file is intact" wait_for 60 tier_verify "a/$file" 3; done
	is "$(format_level)" 5 "$1: the format level is 5"
}

s3_start fake
released cluster_start 256M
released tier_restart "checkpoint_seconds = 86400"
released cluster_mount a
for name in cached evicted; do tier_write a/$name 3; done
try "the release evicts a file" released tier evict a/evicted
try "and makes a recovery point" released tier flush a
cluster_umount a
((release_level < 2)) || try "and a backup" released cfs meta backup backup "$CLUSTER_ADDR"
cluster_stop
s3_ls fs/ | while read -r key _; do s3_get "$key" >object && s3_put "copy/${key#fs/}" object; done

serves "the upgraded server" cached evicted
tier_write a/upgraded 3
try "it makes a recovery point" tier flush a
cluster_umount a
cluster_stop
if [ -e backup ]; then
	try "the backup is restored" cfs meta restore --config claudefsd.conf --yes backup
	serves "the backup" cached evicted
	cluster_umount a
	cluster_stop
fi

rm -r state store.img
tier_configure claudefsd.conf "prefix = copy"
try "the release's point is restored" \
	tier restore --config claudefsd.conf --size 256M --take-over --no-owner-check
serves "the recovery point" cached evicted
tier_write a/restored 3
try "it makes a further point" tier flush a
cluster_end
try "fsck" cluster_fsck
done_testing
