#!/bin/bash
# A metadata backup has the snapshots, clones and trash. `meta lost`, `fsck` and `health` name the
# damaged files that only a snapshot or the trash has.
# lane: long
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/recover.sh"
. "$T_TOP/selftests/lib/kept.sh"

lost_in_health() { [ "$(cluster_status 'sorted(f["path"] for f in s["health"]["files"])')" = "$1" ]; }
lose_later() { # FILE: gets a blob of its own
	local before
	before=$(tier_blobs)
	tier_write "$1" 2 && tier evict "$1" && tier_blobs | grep -vxF "${before:-none}" >>doomed
}

s3_start fake
cluster_start 512M
tier_restart "mode = tiered" "cold_seconds = 3600"
cluster_mount a
try "a snapshot, a clone and the trash keep data" kept_make
mkdir -p a/snapshot/dir/sub
try "a file is evicted" lose_later a/snapshot/dir/sub/saved
try "so is another" lose_later a/trash/removed
tier_expect "both are only in S3" "s['evicted_bytes'] == 4 * M"
mkdir a/snapshot/dir/.snap/two
rm -r a/snapshot/dir/sub a/trash/removed
try "a backup is taken" cfs meta backup image "$CLUSTER_ADDR"
cluster_umount a
cluster_stop
while read -r blob; do s3_rm "$blob"; done <doomed

saved=/snapshot/dir/.snap/two/sub/saved removed="/trash/removed (in the trash)"
is "$(cfs meta restore --config claudefsd.conf --yes image | grep -E '^(lost|unreachable):' | sort)" \
	"lost: $saved"$'\n'"lost: $removed" "the restore names both files"
is "$(cfs fsck --config claudefsd.conf | grep -oF -e "$saved" -e "$removed" | sort -u)" \
	"$saved"$'\n'"$removed" "so does fsck"
cluster_restart
try "so does health" wait_for 60 lost_in_health "['$saved', '$removed']"
is "$(cfs meta lost "$CLUSTER_ADDR" | grep -E '^(lost|unreachable):' | sort)" \
	"lost: $saved"$'\n'"lost: $removed" "so does meta lost"
kept_verify "after the restore"

cluster_mount a
try "reading the lost file gives an error" unreadable a$saved
rmdir a/snapshot/dir/.snap/two
try "everything is deleted" kept_delete
try "no damaged file is left" wait_for 60 lost_in_health "[]"
cluster_end
try "fsck" cluster_fsck
done_testing
