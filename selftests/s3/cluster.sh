#!/bin/bash
# Three servers with TLS: the leader dies at each step of an upload; coded data; a lost disk.
# lane: long
# parallel: yes
# timeout: 900
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/servers.sh"

export T_TLS=1
SERVER_SIZE=512M SERVER_LINES="lease_ms = 2000"
servers_begin
tier_store
servers_three
try "erasure coding is enabled" claudefs cluster enable erasure 127.0.0.1:9511
servers_stop
for i in 1 2 3; do
	tier_configure "$i.conf" "checkpoint_seconds = 2"
	server_start $i
done
try "the servers return with the S3 tier" wait_for 60 servers_up
cluster_mount a
mkdir a/coded
layout() { claudefs layout set a/coded 2+1 2>/dev/null; }
try "a directory is coded" wait_for 60 layout
like "$(tier evict --tls "$T_DIR/tls/client" a 2>&1)" "certificate of an admin" "a client's certificate cannot evict"

kill_leader() {
	local leader
	wait_for 60 servers_led
	leader=$(servers_leader)
	cluster_kill9 "server$leader"
	s3_fault_clear
	server_start "$leader"
	wait_for 60 servers_up
}
reached() { [ "$(s3_count "$1" "$2")" != 0 ]; }
n=0
for step in "hang PUT blobs/" "hold PUT blobs/" "hang_reply PUT blobs/" "hang_reply PUT state/" \
	"hang_reply PUT points/" "hang_reply DELETE points/"; do
	read -r fault verb key <<<"$step"
	s3_count_reset
	s3_fault "$fault" "verb=$verb" "key=$key"
	tier_write "a/file$((n += 1))" 10
	tier_write "a/coded/file$n" 10
	tier evict a >evict.log 2>&1 &
	evicting=$!
	try "the leader reaches: $step" wait_for 60 reached "$verb" "$fault"
	kill_leader
	wait $evicting || true
	try "... and its successor finishes the eviction" tier evict a
done
tier_expect "all is only in S3" "s['evicted_bytes'] == $n * 20 * M"
no_orphans() { tier flush a && [ "$(tier_blobs | wc -l)" = "$(tier_value 's["blobs"]["count"]')" ]; }
try "the orphaned uploads are collected" wait_for 60 no_orphans

verify_all() {
	local i
	for ((i = 1; i <= n; i++)); do tier_verify "a/file$i" 10 && tier_verify "a/coded/file$i" 10 || return; done
}
received() { for i in 1 2 3; do server_status $i 's["s3"]["activity"]["received_bytes"]'; done | awk '{s += $1} END {print s}'; }
tier_remount a
before=$(received)
try "every byte reads back" verify_all
fetched=$(($(number received) - before))
try "each was fetched once, whichever replica or fragment was asked for" \
	test "$fetched" -ge $((n * 10 << 20)) -a "$fetched" -lt $((n * 22 << 20))

servers_stop 3
tier_remount a
try "evicted data is readable without one server" verify_all
failed=0
for i in {1..12}; do tier_write "a/more$i" 64 || failed=$((failed + 1)); done
is $failed 0 "more than the flash capacity is written meanwhile"
server_start 3
tier_expect_health "the cluster is healthy again" "health +healthy"

try "pinned coded data returns to flash" tier pin a/coded
tier_remount a
s3_count_reset
try "it is intact" tier_verify a/coded/file1 10
is "$(s3_count GET blobs/)" 0 "and read from flash"
for i in {1..12}; do tier_verify "a/more$i" 64 || failed=$((failed + 1)); done
is $failed 0 "so is the rest"
cluster_umount a
servers_stop
for i in 1 2 3; do try "fsck of server $i" server_fsck $i; done
cluster_end
done_testing
