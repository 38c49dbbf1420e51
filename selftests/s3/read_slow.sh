#!/bin/bash
# No read fails while the bucket makes progress: with more readers than the cache holds, with a GET
# that takes a minute, or when it throttles. Coded data is fetched once while a node is down.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/servers.sh"

MIB=$((1 << 20))
reads_despite() { # WHAT DIRECTORY FILES BYTES FAULT...
	tier_reads write "a/$2" "$3" "$4"
	tier_evict "a/$2"
	tier_remount a
	before=$(tier_fetched_bytes)
	s3_fault "${@:5}" verb=GET key=blobs/
	try "$3 readers survive $1" tier_reads read "a/$2" "$3" "$4" "$3"
	tier_at_most "percent of the data fetched" 120 \
		$((100 * ($(number tier_fetched_bytes) - before) / ($3 * $4)))
	s3_fault_clear
	is "$(tier_value 's["promoting_bytes"] + s["cached_bytes"]')" 0 "nothing is promoted"
}
is_down() { [ "$(server_status "$(servers_leader)" 'sum(t["state"] != "up" for t in s["targets"])')" = 1 ]; }

SERVER_SIZE=1G
servers_begin
s3_start fake
section=$(tier_section "upload_seconds = 3600" "buffer_size = 176M")
for i in 1 2 3; do
	server_make $i "members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513
copies = 2
erasure = on
$section"
done
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
try "the servers find each other" wait_for 60 servers_up
cluster_mount a

reads_despite "a shared link of 16 MiB/s" crowd 128 $((4 * MIB)) shared_bandwidth kib=16384
reads_despite "GETs of a minute" slow 2 $((2 * MIB)) bandwidth kib=32
reads_despite "two GETs a second" throttled 64 $((320 << 10)) throttle rate=2

mkdir a/coded
try "a directory is coded" wait_for 30 claudefs layout set a/coded 2+1
tier_write a/coded/data 96
tier_evict a/coded
servers_stop $(($(servers_leader) % 3 + 1))
try "a node is down" wait_for 60 is_down
tier_remount a
before=$(tier_fetched_bytes)
try "the coded file is intact" cmp <(dd if=a/coded/data bs=1M iflag=direct status=none) \
	<(tier_bytes data $((96 * MIB)))
tier_at_most "MiB fetched for 96" 105 $((($(number tier_fetched_bytes) - before) / MIB))
cluster_umount a
servers_kill
cluster_end
done_testing
