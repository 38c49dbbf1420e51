#!/bin/bash
# The newest recovery point outlives internal errors and denied deletions. Archived keys are noticed.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

s3_start fake
cluster_start 256M
tier_restart "checkpoint_seconds = 86400"
cluster_mount a
upload() { tier_write "a/$1" 1 && tier flush a >/dev/null && tier_blobs | tail -n 1; } # NAME
point() { tier_value 's["recovery_point"]["id"]'; }

older=$(upload older)
id=$(point)
s3_fault archived verb=LIST key=state/ count=1
tier flush a
try "an archived recovery point is replaced" test "$(point)" != "$id"
s3_fault archived verb=LIST key=blobs/
like "$(tier flush a 2>&1; echo "status $?")" "1 blobs .* archived.*status 1" "an archived blob fails a flush"
tier_expect_health "and degrades health" "degraded.*1 blobs .* archived"
s3_fault_clear
try "until it is back" tier flush a

dead=$(upload dead)
id=$(point)
rm a/dead
tier_expect "a deleted file leaves a dead blob" 's["blobs"]["dead"] == 1'
s3_fault archived verb=LIST key=blobs/
is_replaced() { [ "$(point)" != "$id" ]; }
try "the point that needs it is replaced once it is archived" wait_for 120 is_replaced
s3_fault_clear

s3_fault archived verb=LIST key=state/
timeout 5 "$T_BIN/claudefs" s3 flush a >/dev/null 2>&1
tier_expect_health "points that are archived at once are not replaced in a loop" \
	"degraded.*incomplete or archived.*next attempt"
s3_fault_clear
try "the next attempt succeeds" tier flush a
try "and the dead blob is freed" wait_for 120 s3_has_none "$dead"

rm a/older
tier_expect "another deleted file leaves its blob" 's["blobs"]["dead"] == 1'
newest=$(upload newest)
s3_fault error verb=PUT key=blobs/ status=507 code=InsufficientStorage
tier_write a/waiting 1
tier_expect_health "the store says that it is full" "enlarge it or delete files"
s3_fault error verb=PUT key=blobs/
is_unstated() { tier_health_lacks "enlarge it or delete files"; }
try "internal errors end that" wait_for 60 is_unstated
rm a/newest
try "lasting internal errors free what only the older point needs" wait_for 180 s3_has_none "$older"
s3_count_reset
is_audited_twice() { (($(s3_count LIST blobs/) >= 2)); }
try "two more audits run" wait_for 120 is_audited_twice
like "$(s3_ls "$newest")" "^$newest " "the newest point keeps its blob"
tier_restart "mode = tiered"
try "until tiered mode gives it up" wait_for 180 s3_has_none "$newest"
s3_fault_clear

tier_restart "checkpoint_seconds = 1"
try "cache mode works again" tier flush a
s3_fault error verb=DELETE status=403 code=AccessDenied
tier_write a/first 1
tier_expect_health "health names a missing permission" "degraded.*s3:DeleteObject"
tier_write a/second 1
tier_expect "recovery points go on" 's["recovery_point"]["current"] and not s["backlog_bytes"]'
s3_fault_clear
cluster_end
done_testing
