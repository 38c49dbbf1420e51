#!/bin/bash
# Evicted files stay readable through released and current clients at each step of a rolling upgrade.
# Released clients then survive a busy bucket.
# lane: long
# timeout: 900
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/s3.sh
. "$T_TOP/selftests/lib/s3.sh"
# shellcheck source=selftests/lib/tier.sh
. "$T_TOP/selftests/lib/tier.sh"
# shellcheck source=selftests/lib/servers.sh
. "$T_TOP/selftests/lib/servers.sh"
UPGRADE_FROM=0.2
# shellcheck source=selftests/upgrade/lib.sh
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin

MIB=$((1 << 20))
read_both() { tier_reads read "$1/small" 40 16384 && tier_reads read "$1/large" 16 $MIB 16; } # DIRECTORY
write_both() { mkdir "$1" && tier_reads write "$1/small" 40 16384 && tier_reads write "$1/large" 16 $MIB; }

SERVER_SIZE=1G
released servers_begin
s3_start fake
section=$(tier_section "upload_seconds = 3600")
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
for i in 1 2 3; do
	released server_make $i "members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513
copies = 2
$section"
done
for i in 4 5; do
	released server_make $i "join = 127.0.0.1:9511$section" "role = storage"
	try "storage node $i is added" wait_for 60 claudefs node add "127.0.0.1:951$i" 127.0.0.1:9511
done
cluster_mount new
for i in {1..5}; do try "set $i is written" write_both "new/$i"; done
tier_reads write new/crowd 96 $((4 * MIB))
tier_evict new
like "$(claudefs info "$(find new/crowd -type f -print -quit)")" "in S3 +unknown" \
	"info does not guess what the released servers cannot tell"
cluster_umount new

leader=$(servers_leader)
for i in 4 $((leader % 3 + 1)) $(((leader + 1) % 3 + 1)) "$leader" 5; do
	try "server $i may stop" wait_for 120 claudefs node ok-to-stop "$i" "$CLUSTER_ADDR"
	servers_stop "$i"
	server_start "$i"
	try "server $i is upgraded" wait_for 60 server_status "$i" 1
	released cluster_mount old
	cluster_mount new
	try "the released client reads set $i" read_both "old/$i"
	try "so does the current one" read_both "new/$i"
	cluster_umount old
	cluster_umount new
done

released cluster_mount old
before=$(tier_fetched_bytes)
s3_fault shared_bandwidth verb=GET key=blobs/ kib=32768
try "96 readers of the released client succeed" tier_reads read old/crowd 96 $((4 * MIB)) 96
tier_at_most "percent of the data fetched" 120 \
	$((100 * ($(number tier_fetched_bytes) - before) / (96 * 4 * MIB)))
cluster_umount old
servers_stop
cluster_end
done_testing
