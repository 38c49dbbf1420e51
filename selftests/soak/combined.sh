#!/bin/bash
# Shards, snapshots, quotas, erasure coding, S3 and TLS together, with a rolling restart under
# verifying writers. With T_LONG=1 it lasts an hour, and the memory of each process must level off.
# lane: long
# timeout: 1200
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
export T_TLS=1
SERVER_SIZE=1G SERVER_LINES="checkpoint_bytes = 1M" # the log since a checkpoint is in memory
duration=$((${T_LONG:-0} ? 3600 : 0))
processes=(server{1,2,3,4} a b) writers=()

rounds() { grep -c ^round "writer$1.log"; } # SHARD
passed_round() { [ "$(rounds "$1")" -gt "$2" ] || ! kill -0 "${writers[$1]}"; } # SHARD ROUND

# Each writer ends a round; then one volume leaves flash.
advance() {
	local id before=("$(rounds 0)" "$(rounds 1)" "$(rounds 2)")
	for id in 0 1 2; do
		wait_for 180 passed_round "$id" "${before[id]}" && kill -0 "${writers[id]}" && continue
		not_ok "writer $id goes on" "$(tail "writer$id.log")"
		exit 1
	done
	tier evict "a/v$((RANDOM % 3))" >/dev/null 2>>evict-errors || echo "status $?" >>evict-errors
}

sample_memory() {
	local name
	for name in "${processes[@]}"; do
		awk '/^RssAnon/ { print $2 }' "/proc/$(cluster_pid "$name")/status" >>"$name.memory"
	done
}

# The first half fills the caches. The medians of the other quarters may differ by 5 % and 2 MiB.
memory_is_flat() { # NAME
	python3 -c 'import statistics, sys
kib = [int(line) for line in sys.stdin]
medians = [statistics.median(kib[len(kib) * i // 4:len(kib) * (i + 1) // 4]) for i in range(4)]
print("# KiB by quarter:", *medians)
sys.exit(medians[3] > 1.05 * medians[2] + 2048)' <"$1.memory"
}

s3_start fake
section=$(tier_section "buffer_size = 176M" "checkpoint_seconds = 20" "upload_seconds = 3")
nodes_three "$section"
server_make 4 "join = $NODES_ADDR$section" "role = storage"$'\n'"$SERVER_LINES"
try "a storage node asks to join" wait_for 30 node_is 4 waiting
try "and is added" node add 127.0.0.1:9514
try "erasure coding is enabled" wait_for 60 claudefs cluster enable erasure "$NODES_ADDR"
try "the cluster settles" wait_for 120 nodes_settled
try "shard 1 is added" shard add --nodes 2,3,4
try "shard 2 is added" shard add --nodes 3,4,1
for name in a b; do cluster_mount $name cachesize=64M,cache_entries=4096; done
shards_volumes a 0 1 2
for id in 0 1; do try "volume $id is erasure-coded" claudefs layout set a/v$id 2+1; done
for id in 0 1 2; do
	mkdir a/v$id/{files,limited}
	try "volume $id has a quota" claudefs quota set a/v$id --bytes 256M --inodes 100
	try "and so has a directory in it" claudefs quota set a/v$id/limited --bytes 1M
	: >writer$id.log
	python3 "$T_TOP/selftests/soak/writer.py" {a,b}/v$id "$T_SEED-$id" >>writer$id.log 2>&1 &
	writers+=($!)
	cleanup stop_pid $!
done

end=$((SECONDS + duration))
advance
for i in 1 2 3 4; do
	try "node $i may stop" wait_for 180 node ok-to-stop $i
	servers_stop $i
	advance
	server_start $i
	advance
done
while ((SECONDS < end)); do
	advance
	sample_memory
done

kill -TERM "${writers[@]}"
for id in 0 1 2; do
	wait "${writers[id]}"
	is $? 0 "writer $id saw no error and no wrong byte" || diag "$(tail writer$id.log)"
	diag "$(rounds $id) rounds"
done
is "$(<evict-errors)" "" "every eviction succeeded"
try "evicted data was read back" test "$(s3_count GET blobs/)" -gt 0
for name in "${processes[@]}"; do
	((duration)) || break
	memory_is_flat "$name"
	is $? 0 "the memory of $name is flat"
done

for name in a b; do cluster_umount $name; done
cluster_mount fresh
for id in 0 1 2; do
	try "a new mount finds the files and snapshots of volume $id" \
		env -C fresh/v$id sha256sum --quiet -c "$T_DIR/$T_SEED-$id.sums"
done
try "the cluster is healthy" wait_for 180 nodes_settled
try "all files and snapshots are removed" sh -c 'rmdir fresh/v*/.snap/* && rm fresh/v*/files/*'
tier_expect "their space returns" 's["blobs"]["count"] == s["flash_only_bytes"] == 0'
cluster_umount fresh
servers_stop
for i in 1 2 3 4; do try "fsck of node $i" server_fsck $i; done
cluster_end
done_testing
