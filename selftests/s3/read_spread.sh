#!/bin/bash
# Evicted reads spread over metadata servers and storage nodes, and fetch the data once. So do the
# parts of one file. Small files meet their neighbours. A seventh server has no [s3] section.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/servers.sh"

READERS=256 SMALL_FILES=400 STRIPES=24
bytes=$(long $((320 << 10)) $((4 << 20)))
gets() { # of each server with a bucket, for reads
	local i
	for i in {1..6}; do server_status "$i" 's["s3_traffic"]["purposes"]["read"]["requests"]["get"]'; done
}
gets_since() { paste <(gets) "$1" | awk '{print $1 - $2}' | sort -n; } # FILE
read_stripes() {
	local i
	for ((i = 0; i < STRIPES; i++)); do
		cmp <(dd if=a/sparse bs=512K skip=$((i * 512)) count=1 iflag=direct status=none) piece || return
	done
}

SERVER_SIZE=$(long 256M 1G)
servers_begin
s3_start fake
section=$(tier_section "upload_seconds = 3600")
for i in 1 2 3; do
	server_make $i "members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513
copies = 2
$section"
done
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
for i in 4 5 6; do server_make $i "join = 127.0.0.1:9511$section" "role = storage"; done
server_make 7 "join = 127.0.0.1:9511" "role = storage"
try "a server leads" wait_for 60 servers_led
for i in 4 5 6 7; do
	try "storage node $i is added" wait_for 60 claudefs node add "127.0.0.1:951$i" 127.0.0.1:9511
done

cluster_mount a nowsync
tier_reads write a/large $READERS "$bytes"
tier_reads write a/small $SMALL_FILES 16384
head -c 512K /dev/urandom >piece
for ((i = 0; i < STRIPES; i++)); do dd if=piece of=a/sparse bs=256M seek=$i conv=notrunc status=none; done
tier_evict a
tier_remount a

s3_count_reset
s3_fault latency verb=GET key=blobs/ ms=50
gets >before
try "$READERS readers get their files" tier_reads read a/large $READERS "$bytes" $READERS
tier_at_most "percent of the data fetched" 120 $((100 * $(tier_fetched_bytes) / (READERS * bytes)))
gets_since before >each
tier_at_most "GETs of the busiest server" $(($(s3_requests GET blobs/) / 3)) "$(tail -n 1 each)"
try "every server with a bucket reads" test "$(head -n 1 each)" -gt 0
s3_fault_clear

s3_count_reset
try "small files are read in order" tier_reads read a/small $SMALL_FILES 16384
tier_at_most "GETs for $SMALL_FILES of them" $((SMALL_FILES / 20)) "$(s3_requests GET blobs/)"

gets >before
try "$STRIPES parts of one file are read" read_stripes
try "by at least four servers" test "$(gets_since before | grep -vcx 0)" -ge 4
cluster_umount a
servers_stop
cluster_end
done_testing
