#!/bin/bash
# Shards, snapshots, quotas, erasure coding, S3 and TLS together, under verifying writers and a user
# on each of many mounts: a rolling restart, a slow disk, a slow link and a clock step. With T_LONG=1
# the faults repeat for an hour under 100 mounts, and memory and connections must level off.
# lane: long
# timeout: 1500
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/wall_clock.sh"
. "$T_TOP/selftests/lib/failures/slow_disk.sh"
wall_begin
export T_TLS=1
# Each further arena keeps 0 to 4 MiB of free memory at its end, which could feign or hide a leak.
export MALLOC_ARENA_MAX=1
SERVER_SIZE=1G SERVER_LINES="checkpoint_bytes = 1M" # the log since a checkpoint is in memory
duration=$((${T_LONG:-0} ? 3600 : 0))
mapfile -t homes < <(seq -f home%g "$(long 6 98)")
groups=(servers a b homes) writers=()
REST_SECONDS=320 # a client closes an idle TLS connection after 300 s
LEADERSHIP_KIB=8192 # a server allocates that once for each shard, when it first leads it

rounds() { grep -c ^round "writer$1.log"; } # WRITER
passed_round() { [ "$(rounds "$1")" -gt "$2" ] || ! kill -0 "${writers[$1]}"; } # WRITER ROUND

# Each writer ends a round; then one volume leaves flash.
advance() {
	local id before=("$(rounds 0)" "$(rounds 1)" "$(rounds 2)" "$(rounds 3)")
	for id in 0 1 2 3; do
		wait_for 180 passed_round "$id" "${before[id]}" && kill -0 "${writers[id]}" && continue
		not_ok "writer $id goes on" "$(tail "writer$id.log")"
		exit 1
	done
	tier evict "a/v$((RANDOM % 3))" >/dev/null 2>>evict-errors || echo "status $?" >>evict-errors
}

pids_of() { # GROUP
	case $1 in
	servers) cat server{1,2,3,4}.pid ;; # together, because the faults move the leaders
	homes) cat "${homes[@]/%/.pid}" ;;
	*) cluster_pid "$1" ;;
	esac
}

# Idle connections and cached blocks expire by time, so under load their number follows the
# machine's pace. The writers therefore pause until only lasting memory and connections are left.
sample_at_rest() {
	local name pids users
	mapfile -t users < <(pgrep -P "${writers[3]}")
	kill -STOP "${writers[@]}" "${users[@]}"
	# Only a request makes a mount free a spare worker, or connect again to a new leader of shard 0.
	for _ in $(seq $((REST_SECONDS / 5))); do
		stat -f a b "${homes[@]}" >/dev/null
		sleep 5
	done
	grep -ho 'claudefsd.*: leads with epoch' claudefsd?.log | sort -u | wc -l >>leaderships
	for name in "${groups[@]}"; do
		mapfile -t pids < <(pids_of "$name" | sed 's|^|/proc/|')
		awk '/^RssAnon/ { kib += $2 } END { print kib }' "${pids[@]/%//status}" >>"$name.memory"
		find "${pids[@]/%//fd}" -lname 'socket:*' 2>/dev/null | wc -l >>"$name.sockets"
	done
	kill -CONT "${writers[@]}" "${users[@]}"
	advance
}

# The first half fills the caches. The second may add 5 % and SLACK.
expect_flat() { # WHAT FILE SLACK
	local samples
	mapfile -t samples <"$2"
	try "$1 is flat: ${samples[0]}, then ${samples[1]}" \
		test "${samples[1]}" -le $((samples[0] * 105 / 100 + $3))
}

suffer() { # WHAT REGEX MEND...: the fault has begun
	shards_expect_health "health names $1" "$2"
	advance
	"${@:3}"
	advance
	# A part that keeps failing stays out of service for up to 320 s.
	try "the cluster recovers from $1" wait_for $((320 + 180)) nodes_settled
	for _ in $(seq "$(long 1 6)"); do advance; done
}
faults() {
	local leader
	slow_disk_delay 2 200
	suffer "a slow disk" "target 2 of .* (is slow|stalls)" slow_disk_delay 2 0
	nft 'table inet slow { chain in { type filter hook input priority 0
		tcp dport 9513 limit rate over 250 kbytes/second burst 128 kbytes drop; }; }'
	suffer "a slow link" "the network link [^;]*:9513" nft delete table inet slow
	leader=$(shard_leader 0)
	wall_step "$leader" 3
	suffer "a clock step" "the clock of server .* is 3 days ahead" wall_step "$leader" 0
}

s3_start fake
cleanup slow_disk_unplug
server_format() { slow_disk_format "$1"; }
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
	python3 "$T_TOP/selftests/system/soak_writer.py" {a,b}/v$id "$T_SEED-$id" >>writer$id.log 2>&1 &
	writers+=($!)
	cleanup stop_pid $!
done

try "a volume for homes is created" claudefs volume create a/homes --shard 1
for name in "${homes[@]}"; do cluster_mount "$name" cachesize=64M,cache_entries=4096; done
: >writer3.log
python3 "$T_TOP/selftests/system/soak_users.py" {a,b}/homes "${homes[@]/%//homes}" >>writer3.log 2>&1 &
writers+=($!)
cleanup stop_pid $!

start=$SECONDS
advance
for i in 1 2 3 4; do
	try "node $i may stop" wait_for 180 node ok-to-stop $i
	servers_stop $i
	advance
	wall_step $i 0
	wall_with $i server_start $i
	advance
done
faults
if ((duration)); then
	while ((SECONDS < start + duration / 2)); do faults; done
	sample_at_rest
	faults
	while ((SECONDS < start + duration + REST_SECONDS)); do faults; done
	sample_at_rest
fi

kill -TERM "${writers[@]}"
for id in 0 1 2 3; do
	wait "${writers[id]}"
	is $? 0 "writer $id saw no error and no wrong byte" || diag "$(tail writer$id.log)"
	diag "$(rounds $id) rounds"
done
is "$(<evict-errors)" "" "every eviction succeeded"
try "evicted data was read back" test "$(s3_count GET blobs/)" -gt 0
for name in "${groups[@]}"; do
	((duration)) || break
	slack=2048
	if [ "$name" = servers ]; then
		slack=$((slack + LEADERSHIP_KIB * ($(tail -n1 leaderships) - $(head -n1 leaderships))))
	fi
	expect_flat "the memory of $name in KiB" "$name.memory" $slack
	expect_flat "the number of sockets of $name" "$name.sockets" 8
done

for name in a b "${homes[@]}"; do cluster_umount "$name"; done
cluster_mount fresh
for id in 0 1 2; do
	try "a new mount finds the files and snapshots of volume $id" \
		env -C fresh/v$id sha256sum --quiet -c "$T_DIR/$T_SEED-$id.sums"
done
try "the cluster is healthy" wait_for 180 nodes_settled
try "all files and snapshots are removed" sh -c 'rmdir fresh/*/.snap/* && rm -r fresh/v*/files/* fresh/homes/*'
tier_expect "their space returns" 's["blobs"]["count"] == s["flash_only_bytes"] == 0'
cluster_umount fresh
servers_stop
for i in 1 2 3 4; do try "fsck of node $i" server_fsck $i; done
cluster_end
done_testing
