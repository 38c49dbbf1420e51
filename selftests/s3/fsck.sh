#!/bin/bash
# fsck accepts evicted data, finds missing, truncated and corrupt blobs, and names their files.
# health names them too.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

fsck() { claudefs fsck --config "$T_DIR/claudefsd.conf" "$@" 2>&1; echo "exit $?"; }
errors() { fsck "$@" | sed -E '/^(note|cluster)/d; s/[0-9a-f]{16}/ID/'; }

tier_start 256M
cluster_mount a
for name in first second cached; do
	tier_write a/$name 9
	try "$name gets a blob" tier flush a
done
try "two files are evicted" tier evict a/first a/second
cluster_umount a
cluster_stop
is "$(errors --repair)" "exit 0" "copies that await deletion are neither missing nor garbage"
cluster_restart
tier_expect "they leave flash" 's["evicted_bytes"] == 18 * M'
cluster_stop
mapfile -t blobs < <(tier_blobs)
is ${#blobs[@]} 3 "there are three blobs"
like "$(fsck --repair --read-s3)" "^cluster .* 0 errors, 0 fixed.exit 0" "evicted data is no fault"

damaged() { printf 'error: blob ID %s\nerror: /%s, offset 0: its data in blob ID is damaged\nexit 4' "$@"; }
s3_get "${blobs[1]}" >saved
s3_rm "${blobs[1]}"
is "$(errors)" "$(damaged "is missing" second)" "a missing blob"
is "$(errors --no-s3)" "exit 0" "--no-s3 skips it"
head -c 5000000 saved >short
s3_put "${blobs[1]}" short
is "$(errors)" "$(damaged "has 5000000 bytes instead of $(stat -c %s saved)" second)" "a truncated one"
s3_put "${blobs[1]}" saved
s3_corrupt "${blobs[1]}" 50
is "$(errors)" "$(damaged "has a corrupt index" second)" "a corrupt index"
s3_put "${blobs[1]}" saved
s3_corrupt "${blobs[1]}" 1000
is "$(errors --read-s3)" "$(damaged "has corrupt data" second)" "--read-s3 finds corrupt data"
s3_put "${blobs[1]}" saved
s3_get "${blobs[2]}" >saved
s3_rm "${blobs[2]}"
like "$(errors)" "/cached, offset 0: .* damaged; flash has a copy" "a file that is on flash is not lost"
s3_put "${blobs[2]}" saved
s3_fault error status=403 code=AccessDenied verb=GET
like "$(fsck)" "^claudefs fsck: cannot check the blobs in S3: .*--no-s3 skips them.exit 8" \
	"a failed request is not damage"
s3_fault_clear

s3_rm "${blobs[0]}"
cluster_restart
damaged_files() { tier_json '[f["path"] for f in s["files"]]' claudefs health "$CLUSTER_ADDR"; }
files_are() { [ "$(damaged_files)" = "$1" ]; }
try "health names the file of a missing blob" wait_for 30 files_are "['/first']"
s3_rm "${blobs[1]}"
cluster_mount a
fails "a read finds another" "Input/output error" md5sum a/second
try "health names both" wait_for 30 files_are "['/first', '/second']"
rm a/first a/second
try "and none once they are deleted" wait_for 30 files_are "[]"
cluster_end
done_testing
