#!/bin/bash
# Three servers of the previous release with shards, snapshots, quotas, trash, S3 and a mirror go
# to this build, back, forward again and to the newest level, under verifying writers. One mount and
# the mirror's site stay at the release.
# lane: long
# timeout: 1800
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/upgrade/volumes.sh"
UPGRADE_FROM=previous
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin
SERVER_LINES='checkpoint_bytes = 1M' LOAD_OPS=40 SITE_HOST[b]=127.0.0.1:9531

using() { if [ "$1" = old ]; then PATH=$release_bin:$PATH released "${@:2}"; else "${@:2}"; fi; } # old|new COMMAND...
start_agent() { # NAME PORT SERVERS
	site_spawn "$1" "$T_BIN/claudefs-mirror" --listen "127.0.0.1:$2" "$3"
	site_await "$1" grep -q ":$(printf %X "$2") 00000000:0000 0A" /proc/net/tcp
}
has_passed() { [ "$(grep -c ^round writer.log)" -gt "$1" ] || tap_gone "$writer"; } # ROUND

# The load stands still, so that the two sites can be compared.
compare_sites() { # WHEN
	local pids
	read -ra pids <<<"${load_pids[mirrored]}"
	suspend_pid "${pids[@]}"
	try "$1: a mirror round completes" wait_for 120 claudefs mirror sync new/mirrored
	mirror_same new/mirrored b/mirrored "$1: the replica is equal"
	kill -CONT "${pids[@]}"
}
# Each stage leaves a file of each shard only in the bucket, for all later stages to read.
evicted=()
is_evicted() { [ "$(tier_where 's["evicted_bytes"]' "$1")" = $((3 << 20)) ]; } # PATH
evict_new_files() { # WHEN
	local file
	for file in cold{0,1}/"$1"; do
		tier_write "a/$file" 3
		try "$1: $file is evicted" using old tier evict "a/$file"
		try "$1: ... and is only in the bucket" wait_for 60 using old is_evicted "a/$file"
		evicted+=("$file")
	done
}
verify() { # WHEN
	local shard file
	try "$1: the cluster is healthy" wait_for 120 nodes_settled
	try "$1: snapshots are still taken" wait_for 120 has_passed "$(grep -c ^round writer.log)"
	compare_sites "$1"
	evict_new_files "$1"
	cluster_mount fresh
	using old cluster_mount fresh-old
	for file in "${evicted[@]/#/fresh/}" "${evicted[@]/#/fresh-old/}"; do
		try "$1: $file is intact" tier_verify "$file" 3
	done
	for shard in 0 1; do
		verify_volume fresh $shard
		using old verify_volume fresh-old $shard
	done
	cluster_umount fresh
	cluster_umount fresh-old
}
roll() { # old|new WHEN
	local i
	for i in 1 2 3; do
		try "$2: node $i may stop" wait_for 120 node ok-to-stop $i
		servers_stop $i
		load_advances busy "$2: the writers go on without node $i" 0 1
		using "$1" server_start $i
		try "$2: node $i is a member again" wait_for 120 shard_is_on 1 "1 2 3"
	done
	site_stop agent-a
	using "$1" start_agent agent-a 9530 "$CLUSTER_ADDR"
	verify "$2"
}

cleanup mirror_cleanup
using old cluster_start 2G
using old cluster_mount b
using old start_agent agent-b 9531 "$CLUSTER_ADDR"
s3_start fake
using old nodes_three "copies = 2$(tier_section)"
is "$(using old shard add)" "shard 1 runs on nodes 1 2 3" "the release adds a shard"
using old cluster_mount a
using old start_agent agent-a 9530 "$CLUSTER_ADDR"
for shard in 0 1; do
	try "the release fills a volume on shard $shard" using old fill_volume $shard || exit
	cluster_sync a
	using old accounts a/v$shard >accounts$shard.wanted || not_ok "the release reports on it"
	try "the release evicts its files" using old tier evict a/v$shard/live
	try "the release adds a volume for evicted files" \
		using old claudefs volume create --shard $shard a/cold$shard
done
evict_new_files released
for name in busy model mirrored; do
	try "the release creates the volume $name" using old claudefs volume create --shard 1 a/$name
done
try "... and a mirror" using old mirror_pair mirrored --interval 10s || exit
mkdir a/model/{files,limited}
try "... and a quota for the writer" using old claudefs quota set a/model/limited --bytes 1M

cluster_mount new
load_start busy a new/busy
load_start mirrored a/mirrored
python3 "$T_TOP/selftests/system/soak_writer.py" {a,new}/model "$T_SEED" >writer.log 2>&1 &
writer=$!
cleanup stop_pid $writer

roll new forward
roll old back
roll new again
try "the level has not risen by itself" level_is 1 "$release_level"
try "the cluster is finalized" wait_for 120 claudefs cluster finalize "$NODES_ADDR"
for i in 1 2 3; do
	try "server $i has the newest level" wait_for 30 level_is $i "$(newest_level)"
done
load_advances busy "the writers go on at that level" 0 1
verify "finalized"
use_volume new 0 a
using old use_volume a 1 new

kill -TERM $writer
wait $writer
is $? 0 "the writer of snapshots saw no error and no wrong byte" || diag "$(tail writer.log)"
load_stop busy 0 0
load_stop mirrored 0
try "a last mirror round completes" claudefs mirror sync new/mirrored
cluster_mount fresh
try "its files and snapshots are intact" env -C fresh/model sha256sum --quiet -c "$T_DIR/$T_SEED.sums"
tap_from "$T_PROGS/ackload" check --journal journal.busy.0 --dir fresh/busy.0
tap_from "$T_PROGS/ackload" check --journal journal.busy.1 --dir fresh/busy/busy.1
load_check mirrored fresh/mirrored
load_check mirrored b/mirrored
mirror_stop
servers_stop
for i in 1 2 3; do try "fsck passes on server $i" server_fsck $i; done
cluster_end
done_testing
