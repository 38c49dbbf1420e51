#!/bin/bash
# claudefs s3 flush, where, evict, pin and unpin; ranged reads, promotion, and wrong use.
# lane: gate
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

tier_start 1G "upload_seconds = 3600"
cluster_mount a
where() { tier_where 's["flash_only_bytes"] // M, s["cached_bytes"] // M, s["evicted_bytes"] // M, s["pinned_bytes"] // M' "$@"; }
info() { tier_json 's["s3_bytes"] // M, s["s3_only_bytes"] // M, s["s3_unknown_bytes"], len(s["targets"])' claudefs info "$1"; }
received() { tier_value 's["activity"]["received_bytes"]'; }

mkdir a/keep
tier_write a/one 12
tier_write a/keep/two 8
is "$(where a)" "20 0 0 0" "new data is only on flash"
is "$(info a/one)" "0 0 0 1" "info agrees"
is "$(tier_json 's["backlog_bytes"]' tier flush a)" 0 "flush does not wait for upload_seconds"
is "$(where a)" "0 20 0 0" "and leaves the data on flash"
is "$(info a/one)" "12 0 0 1" "info agrees"

like "$(tier pin a/keep)" "^1 file: .* 8.0 MiB pinned$" "pin reports what it has done"
tier_write a/keep/three 4
cp --reflink=auto a/keep/two a/shared
try "evict" tier evict a
is "$(where a/one)" "0 0 12 0" "an evicted file is only in S3"
is "$(info a/one)" "12 12 0 0" "info agrees"
is "$(tier_where 's["evicted_bytes"], s["pinned_bytes"] // M' a/keep)" "0 12" \
	"pinned files stay, and a new one inherits the pin"
tier_expect "the flash copies are deleted" 's["evicted_bytes"] == 12 * M'
tier_remount a

before=$(received)
is "$(dd if=a/one bs=4k skip=2000 count=1 iflag=direct status=none | md5sum)" \
	"$(tier_bytes one $((2001 * 4096)) | tail -c 4096 | md5sum)" "a small read of evicted data"
try "fetches only its block" test $(($(number received) - before)) -lt 70000
try "a whole read" tier_verify a/one 12
is "$(tier_value 's["promoting_bytes"] + s["activity"]["promoted_bytes"] <= 4 * M')" True \
	"promotes at most the object that was read twice"
tier_remount a
try "a second read" tier_verify a/one 12
tier_expect "promotes the file" 's["evicted_bytes"] == 0'
tier_remount a
s3_count_reset
try "a third read" tier_verify a/one 12
is "$(s3_count GET blobs/)" 0 "is served from flash"

try "unpin and evict" sh -c "claudefs s3 unpin a/keep && claudefs s3 evict a"
is "$(where a/keep)" "0 0 12 0" "unpinned files leave"
try "pin of an evicted file" tier pin a/keep/three
is "$(where a/keep/three)" "0 4 0 4" "brings it back"
is "$(claudefs events "$CLUSTER_ADDR" | grep -oP ' command .*: s3 \K[^(]*' | xargs)" \
	"flush pin /keep evict / unpin /keep evict / pin /keep/three" "each command has left one event"
rm a/keep/three
tier_expect "a deleted file takes its pin along" 's["pinned_bytes"] == 0'
like "$(tier status a)" "^mode +cache.state +active.*only in S3.*the recovery point is" "status"

like "$(tier evict "$T_DIR/state" 2>&1)" "^claudefs s3: .*: not on a ClaudeFS mount$" "another file system"
like "$(tier status "${CLUSTER_ADDR%:*}" 2>&1)" "^mode +cache" "a server's port may be omitted"
like "$(tier where absent 2>&1)" "absent: No such file or directory$" "a missing file is no host"
like "$(tier pin a/absent 2>&1)" "^claudefs s3: a/absent: No such file or directory$" "a missing file"
like "$(tier evict a/one "$T_DIR/state" 2>&1)" "not on the mount" "paths on two file systems"

cluster_umount a
cluster_stop
sed -i '/^\[s3\]$/,$d' claudefsd.conf
like "$(timeout 60 claudefsd --config claudefsd.conf 2>&1)" "has data in S3, but the configuration has no \[s3\] section" \
	"a server does not start without the bucket that has its data"
tier_restart "prefix = other"
tier_expect_health "a wrong prefix is not claimed" "degraded.*check endpoint, bucket and prefix"
is "$(s3_ls other/)" "" "and stays empty"
tier_restart
tier_expect "the right one works again" 's["state"] == "active"'
cluster_stop

# A second cluster with the same [s3] section.
keys=$(s3_ls)
rm -r state store.img
cluster_start 1G
tier_restart
cluster_mount b
tier_write b/file 4
tier_expect_health "a second cluster cannot claim the prefix" "degraded.*belongs to another cluster"
like "$(tier flush b 2>&1)" "^claudefs s3: the prefix belongs to another cluster" "flush says so"
cluster_umount b
cluster_stop

# The first cluster's server, formatted anew with the same UUID.
claudefs format --force --cluster "$(s3_get fs/owner)" store.img >/dev/null
rm -r state
cluster_restart
tier_expect_health "an empty file system does not take over its old data" "degraded.*claudefs s3 restore"
is "$(s3_ls)" "$keys" "the bucket is unchanged"
cluster_end
done_testing
