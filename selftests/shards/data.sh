#!/bin/bash
# Recovery, drains, garbage collection and health count the objects of every shard, and delete
# nothing of one that is down. With TLS.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"

T_TLS=1 SERVER_SIZE=512M SERVER_LINES="lease_ms = 3000"
FILES=30
fill() { # DIRECTORY: files of one object each
	local i
	for i in $(seq $FILES); do head -c 300000 /dev/urandom | dd of="$1/file$i" bs=1M iflag=fullblock conv=fsync status=none; done
}
counted() { [ "$(health_value 1 'h["objects"]["checked"]')" = "$1" ]; }
used_mib() { df -k --output=used a | awk 'NR == 2 { print int($1 / 1024) }'; }
uses_less() { [ "$(used_mib)" -lt "$1" ]; }
block_shard() { # SHARD SERVER...: they restart with their targets, but cannot run that shard
	local i dir id=$1
	shift
	servers_stop "$@"
	for i; do
		dir=$(dirname "state$i"/member-*/"shard$id")
		rm -r "$dir" && touch "$dir"
	done
	for i; do server_start "$i"; done
}

shards_five_nodes $'copies = 2\nerasure = on'
cluster_mount a
shards_volumes a 0 1 2
for id in 0 1 2; do fill a/v$id; done
try "health counts the objects of all shards" wait_for 30 counted $((3 * FILES))
mkdir a/v1/coded
try "a layout on an added shard creates its pool" "$T_BIN/claudefs" layout set a/v1/coded 2+1
head -c 9M /dev/urandom >a/v1/coded/big
head -c 8192 /dev/urandom | dd of=a/v1/staged bs=8k iflag=fullblock conv=fsync status=none
nodes_sums a >sums
cluster_sync a
nodes_verify "another mount reads all of it"
sessions() { "$T_BIN/claudefs" client ls "$NODES_ADDR" | awk 'NR > 1 { print $1 }'; }
sessions >evicted
is "$(wc -l <evicted)" 3 "client ls has the mount's three sessions"
try "it is evicted by one of them" "$T_BIN/claudefs" client evict "$(tail -n 1 evicted)" "$NODES_ADDR"
lacks "... which closes all" "^ *($(paste -sd '|' evicted)) " "$T_BIN/claudefs" client ls "$NODES_ADDR"

try "the cluster settles" wait_for 120 nodes_settled
servers_stop 2
health_replace_disk 2
try "a new disk is refilled" wait_for 180 nodes_settled
servers_stop 3
nodes_verify "... with the objects of all shards"
server_start 3
try "the cluster settles" wait_for 120 nodes_settled

block_shard 1 4 5
shards_expect_health "a shard is down while all targets are up" "shard 1 has no quorum; volumes affected: 1 \(/v1\)"
shards_expect_health "... and health says why" "9515: shard 1: failed: state directory"
like "$("$T_BIN/claudefs" client ls "$NODES_ADDR" 2>&1)" "shard 1 is down: its sessions are left out.* live " \
	"client ls names it, and lists the other shards' sessions"
try "other volumes are writable" dd if=/dev/urandom of=a/v0/meanwhile bs=1M count=2 conv=fsync status=none
before=$(objects_on 1)
is "$(target drain 1)" "" "a target is drained meanwhile"
sleep 25 # for sweeps to run
try "it keeps its objects" test "$(objects_on 1)" -ge $((before - 4))
try "... and the drain does not end" test "$(health_value 1 'h["recovery"]["dirty_groups"]')" -gt 0
servers_stop 4 5
find state4 state5 -maxdepth 1 -type f -name 'member-*' -delete
for i in 4 5; do server_start $i; done
try "it ends once the shard is back" wait_for 180 nodes_settled
servers_stop 1
nodes_verify "nothing depends on the drained target"
server_start 1
try "the cluster settles" wait_for 120 nodes_settled

try "another shard is added" shard add --nodes 3,4,5
shards_volumes a 3
dd if=/dev/urandom of=a/v3/large bs=1M count=100 conv=fsync status=none
sleep 3
used=$(used_mib)
block_shard 3 4 5
shards_expect_health "it is down" "shard 3 has no quorum"
like "$(shard remove 3)" "no quorum.*--force" "it is not removed by mistake"
like "$(shard remove --force --dry-run 3)" "warning: .*1 \(/v3\).*destroys" "a dry run names its volume"
is "$(shard remove --force 3)" "" "it is given up"
try "its objects are collected" wait_for 180 uses_less $((used - 60))
try "its volume's name can be removed" wait_for 120 rmdir a/v3
nodes_verify "the other volumes are whole"
cluster_umount a
servers_stop
done_testing
