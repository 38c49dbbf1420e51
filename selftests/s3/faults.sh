#!/bin/bash
# The store misbehaves, goes away, and loses blobs.
# lane: long
# parallel: yes
# timeout: 900
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

tier_start 256M "timeout = 2" "checkpoint_seconds = 2"
cluster_mount a

n=0
# Without a verb, the periodic listing of the blobs could use a fault up.
for fault in "slowdown verb=PUT count=6" "hang verb=PUT count=1" "error200 verb=PUT count=2" \
	"lost verb=PUT count=3" "truncate verb=GET count=3" "corrupt_upload count=2" \
	"wrong_range verb=GET count=2"; do
	read -ra words <<<"$fault"
	file=a/fault$((n += 1))
	s3_count_reset
	s3_fault "${words[@]}" key=blobs/
	tier_write "$file" 9
	tier evict "$file" >/dev/null
	tier_expect "${words[0]}: the file is evicted" "s['evicted_bytes'] == $n * 9 * M"
	tier_remount a
	try "${words[0]}: it reads back" tier_verify "$file" 9
	try "${words[0]}: the fault was injected" test $(($(s3_count PUT "${words[0]}") + $(s3_count GET "${words[0]}"))) -gt 0
	s3_fault_clear
done

s3_fault short_pages keys=2
head -c 100 /dev/urandom >orphan
for key in blobs/0000000100ffff0{1,2,3} blobs/readme; do s3_put "fs/$key" orphan; done
tier flush a
tier_expect "orphans are found in a paged listing" 's["activity"]["deleted_orphans"] == 3'
is "$(tier_value 's["blobs"]["damaged"]') $(s3_ls fs/blobs/readme)" "0 fs/blobs/readme 100" \
	"no blob is missed, and a foreign key stays"
s3_fault_clear

s3_fault error verb=PUT key=points/ status=403 code=AccessDenied
mkdir a/changed
tier_expect_health "health says why there is no new recovery point" "recovery point in S3 failed: "
s3_fault_clear
tier flush a
health=$(claudefs health "$CLUSTER_ADDR")
like "$health" '^health +[a-z]' "health answers"
is "$(grep -c 'recovery point in S3 failed' <<<"$health")" 0 "until one is stored"

# ---- an outage ----
tier_write a/cached 8
tier flush a
s3_fault outage
tier_write a/local 8
tier_expect_health "health names the outage" "degraded.*S3 is unavailable"
written=0
while error=$(tier_write "a/fill$((written + 1))" 16 2>&1) && ((++written < 30)); do :; done
like "$error" "No space left on device" "writers get ENOSPC once flash is full"
try "after using most of it" test "$written" -ge 8
rm "a/fill$((written + 1))"
umount -l a 2>/dev/null
cluster_forget a
cluster_mount b
try "data that is only on flash is available" tier_verify b/local 8
try "so is data that was uploaded" tier_verify b/cached 8
like "$(timeout 120 cat b/fault1 2>&1 >/dev/null)" "Input/output error" "evicted data gives EIO in the end"
like "$(tier flush b 2>&1)" "^claudefs s3: $S3_ENDPOINT: " "flush fails, and says why"
s3_fault_clear
tier_expect_health "the cluster recovers by itself" "health +healthy"
try "writes work again" tier_write b/after 128
bad=0
for ((i = 1; i <= written; i++)); do tier_verify "b/fill$i" 16 || bad=$((bad + 1)); done
is $bad 0 "nothing acknowledged is lost"
try "evicted data is back" tier_verify b/fault1 9
rm b/*
tier_expect "all blobs go" 's["blobs"]["count"] == 0'
s3_rm fs/blobs/readme

# ---- damage ----
is_half_free() { [ "$(cluster_status 's["space"]["free_bytes"] * 2 > s["space"]["total_bytes"]')" = True ]; }
try "flash has room, so nothing is evicted" wait_for 60 is_half_free
tier_write b/cached 8
tier flush b
s3_rm "$(tier_blobs)"
tier flush b
tier_expect "a missing blob whose data is on flash is uploaded again" \
	's["activity"]["repacked_bytes"] >= 8 * M and s["blobs"]["count"] == 1 and not s["blobs"]["damaged"]'
tier evict b/cached >/dev/null
tier_expect "it is evicted" 's["evicted_bytes"] == 8 * M'
blob=$(tier_blobs)
s3_get "$blob" >blob.good
s3_corrupt "$blob" 6000000
tier_remount b
like "$(cat b/cached 2>&1 >/dev/null)" "Input/output error" "a corrupt blob gives EIO, not wrong data"
is "$(dd if=b/cached bs=1M count=4 iflag=direct status=none | md5sum)" "$(tier_bytes cached $((4 << 20)) | md5sum)" \
	"its other object is readable"
tier_expect_health "health reports it" "data_lost.*missing or corrupt blobs in S3: 1"
s3_rm "$blob"
tier_remount b
fails "a missing blob fails the read" "Input/output error" tier_verify b/cached 8
s3_put "$blob" blob.good
tier_expect_health "a blob that is put back is accepted" "health +healthy"
try "the file is intact" tier_verify b/cached 8
cluster_end
try "fsck" cluster_fsck
done_testing
