#!/bin/bash
# Uploads of all shards share one server's buffers, and go on during repacking. A burst of writes
# leaves the trash alone.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

cfs() { "$T_BIN/claudefs" "$@"; }
arrived() { [ "$(s3_count "$1" "$3")" -ge "$2" ]; } # VERB N REGEX
fill() { dd if=/dev/zero of="$1" bs=1M count="$2" conv=fsync status=none; } # PATH MIB

s3_start fake
cluster_start 256M
tier_restart "blob_size = 4M" "buffer_size = 208M" "upload_seconds = 0" # nine uploads
cluster_mount a
try "a shard is added" cfs shard add "$CLUSTER_ADDR"
cfs volume create --shard 1 a/one
tier flush a

s3_fault hold verb=PUT key=blobs/
fill a/one/data 44
try "one volume on an added shard uploads on nine connections" wait_for 20 arrived PUT 9 blobs/
fill a/data 12
tier_expect "another shard has data to upload" 's["flash_only_bytes"] >= 56 << 20'
s3_fault_clear
try "both finish" tier flush a
is "$(s3_peak PUT blobs/)" 9 "and the second took no memory beyond that of the first"
rm a/data a/one/data
s3_count_reset
s3_fault latency verb=PUT 'key=shards/.*blobs/' ms=2000
s3_fault error verb=PUT 'key=shards/.*blobs/' status=403 code=AccessDenied
fill a/one/data 44
wait_for 20 arrived PUT 9 blobs/
fill a/data 12
try "a shard whose uploads fail leaves its memory to others" wait_for 30 arrived PUT 3 ^fs/blobs/
s3_fault_clear
tier_expect "and resumes later" 's["flash_only_bytes"] == 0'
rm a/data a/one/data

# The set must share one blob, or a part of it might not become sparse. No partial blob is
# uploaded while another is on its way.
s3_fault hold verb=PUT key=blobs/
s3_count_reset
fill a/ahead 1
try "an upload is held" wait_for 20 arrived PUT 1 ^fs/blobs/
mkdir a/set
python3 -c 'for i in range(400): open(f"a/set/{i}", "wb").write(bytes([i % 251]) * 6000)'
cluster_sync a
s3_fault_clear
tier flush a
tier evict a/set
tier_expect "small files are evicted" 's["evicted_bytes"] == 400 * 6000'
s3_fault hold verb=GET key=blobs/
s3_count_reset
rm a/set/*[0-5]
try "their blob is being repacked" wait_for 20 arrived GET 1 blobs/
fill a/new 8
tier_expect "new data is uploaded meanwhile" 's["flash_only_bytes"] == 0'
s3_fault_clear
tier_expect "the repacking ends" 's["activity"]["repacked_bytes"] >= 160 * 6000 and not s["blobs"]["sparse"]'
gets=$(tier_value 's["traffic"]["purposes"]["repack"]["requests"]["get"]')
try "with few GETs for 160 files: $gets" test "$gets" -le 16
tier_remount a
try "which are intact" python3 -c 'import os
assert all(open(f"a/set/{i}", "rb").read() == bytes([int(i) % 251]) * 6000 for i in os.listdir("a/set"))'

cfs trash on a --keep 7d
cfs volume create --shard 0 a/brief && touch a/brief/file && cfs trash on a/brief --keep 2s
entries() { # VOLUME
	cfs trash ls --json "$1" | python3 -c 'import json; print(len(json.load(open(0))["entries"]))'
}
has_expired() { [ "$(entries "$1")" = 0 ]; }
is_short() { [ "$(($(stat -f -c '%a * 100 / %b' a)))" -lt 8 ]; }
s3_fault hold verb=PUT key=blobs/
for i in 1 2 3; do fill "a/thesis$i" 1; done
rm a/thesis*
fill a/one/burst "$(($(stat -f -c '%a * %S * 3 / 4' a) >> 20))"
for i in $(seq 64); do is_short || fill "a/one/burst$i" 4; done
try "a burst on the other shard leaves less than a tenth of flash" is_short
rm a/brief/file
try "the shard goes through its trash meanwhile" wait_for 60 has_expired a/brief
is "$(entries a)" 3 "the trash stays while uploads can free flash"
s3_fault error verb='GET|PUT' status=403 code=AccessDenied
try "and gives way when the bucket fails" wait_for 90 has_expired a
s3_fault_clear
done_testing
