#!/bin/bash
# Tiered mode moves data by age and by watermark; in both modes a scan spares the working set.
# lane: long
# parallel: yes
# timeout: 900
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

tier_store
cluster_start 512M
# A local reader reports an object's use once a minute, but this small flash turns over in seconds.
cluster_mount a nolocal_reads
tier_write a/before 8
tier_restart "mode = tiered" "cold_seconds = 3600"
tier_write a/fresh 8
tier_expect "data from before the tier is adopted" 's["state"] == "active" and s["flash_only_bytes"] == 16 * M'
is "$(tier_blobs)" "" "young data is not uploaded"

tier_write a/hot 16
tier_restart "mode = tiered" "cold_seconds = 8"
read_hot() { dd if=a/hot of=/dev/null bs=1M iflag=direct status=none; }
cold_has_left() { read_hot && tier_holds 's["evicted_bytes"] >= 16 * M'; }
try "old data leaves" wait_for 90 cold_has_left
is "$(tier_where 's["evicted_bytes"] // M' a/before a/fresh)" 16 "the unread files are in S3"
is "$(tier_where 's["flash_only_bytes"] // M' a/hot)" 16 "one that is being read is not even uploaded"
is "$(s3_ls fs/points/)" "" "there are no recovery points"

for mode in tiered cache; do
	tier_restart "mode = $mode" "cold_seconds = 3600"
	tier_remount a nolocal_reads
	try "$mode: the working set is on flash" sh -c "claudefs s3 pin a/hot && claudefs s3 unpin a/hot"
	failed=0
	for i in {1..24}; do
		read_hot
		tier_write "a/$mode$i" 32 || failed=$((failed + 1))
	done
	is $failed 0 "$mode: more than the flash capacity is written"
	below_high_watermark() { [ "$(cluster_status 's["space"]["free_bytes"] * 5 >= s["space"]["total_bytes"]')" = True ]; }
	try "$mode: flash use falls below the high watermark" wait_for 60 below_high_watermark
	fails "$mode: a pin that cannot fit is refused" "can still be pinned" timeout "$(slow 30)" claudefs s3 pin a
	is "$(tier_value 's["pinned_bytes"]')" 0 "$mode: and changes nothing"
	tier_remount a nolocal_reads
	for i in {1..24}; do tier_verify "a/$mode$i" 32 || failed=$((failed + 1)); done
	is $failed 0 "$mode: a scan reads it all back"
	is "$(tier_where 's["evicted_bytes"]' a/hot)" 0 "$mode: neither has evicted the working set"
	rm "a/$mode"*
	tier_expect "$mode: the files are gone" 's["evicted_bytes"] + s["cached_bytes"] + s["flash_only_bytes"] == 32 * M'
	[ $mode = cache ] || tier_expect "$mode: so are their blobs" 's["blobs"]["bytes"] < 70 * M'
done
try "the first file is intact" tier_verify a/before 8
cluster_end
try "fsck" cluster_fsck
done_testing
