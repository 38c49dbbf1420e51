#!/bin/bash
# A cluster outgrows its placement groups. They are split under a verifying writer and the loss of a
# node and of the leader. Shards, garbage collection, fsck and a change of the drives' budget work
# with the large map.
# lane: long
# timeout: 1500
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
servers_begin
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513

claudefs() { "$T_BIN/claudefs" "$@" 2>&1; }
make_server() { # SERVER CLUSTER-LINES SERVER-LINES: with 15 targets
	local i
	SERVERS+=("$1")
	printf '[server]\nlisten = 127.0.0.1:951%s\nstate_dir = %s\nlease_ms = 10000\n%s\n[cluster]\n%s\n' \
		"$1" "$T_DIR/state$1" "$3" "$2" >"$1.conf"
	for i in {0..14}; do
		claudefs format --size 1G --cluster "$SERVERS_UUID" --target-id $((64 * $1 + i)) \
			"$1.$i.img" >format.log || return
		printf '[target.%s]\npath = %s\n' "$i" "$T_DIR/$1.$i.img" >>"$1.conf"
	done
	server_start "$1"
}
holds() { [ "$(server_status "$1" "$2")" = True ]; } # SERVER EXPRESSION
storage_is_empty() { # Metadata servers keep checkpoints.
	local i
	for i in 4 5 6 7; do holds $i 'not any(t["objects"] for t in s["targets"])' || return; done
}
write_and_verify() { # until the file `stop` exists; what it writes through a is read through b
	local n dir
	for ((n = 0; n == 0 || $(find . -maxdepth 1 -name stop | wc -l) == 0; n++)); do
		for dir in plain coded sharded; do
			head -c 1200000 /dev/urandom >piece &&
				dd if=piece of="a/$dir/new$((n % 20))" conv=fsync status=none &&
				cmp piece "b/$dir/new$((n % 20))" || return
		done
		sleep 0.5
	done
}

for i in 1 2 3; do
	make_server $i 'members = 64@127.0.0.1:9511 128@127.0.0.1:9512 192@127.0.0.1:9513
copies = 2
erasure = on' ''
done
health_expect healthy 0 1
cluster_mount a
mkdir a/plain a/coded
try "a directory is erasure-coded" claudefs layout set a/coded 2+1
try "a shard is added" claudefs shard add "$NODES_ADDR"
try "a volume is put on it" wait_for 60 claudefs volume create --shard 1 a/sharded
for dir in plain coded sharded; do
	for i in {1..30}; do head -c 1200000 /dev/urandom >"a/$dir/old$i"; done
done
cluster_sync a
nodes_sums a >sums

for i in 4 5 6 7; do
	make_server $i "join = $NODES_ADDR" 'role = storage'
	try "storage node $i is added" wait_for 60 node add "127.0.0.1:951$i"
done
cluster_mount b
write_and_verify >writer.log 2>&1 &
writer=$!
cleanup stop_pid $writer
try "the map is enlarged" wait_for 400 holds 7 's["map"]["large"]'

try "the replicated groups are split" wait_for 600 holds 1 's["map"]["pgs"] > 2048 and s["map"]["moves"] > 0'
for victim in 7 "$(servers_leader)"; do
	cluster_kill9 "server$victim"
	sleep 3 # it is marked down
	server_start "$victim"
	try "server $victim returns" wait_for 120 holds "$victim" 's["map"]["large"]'
done
try "the cluster comes to rest" wait_for 900 nodes_settled
touch stop
wait $writer
is "$? $(cat writer.log)" "0 " "the writer has read back all that it wrote"
is "$(target ls --json | python3 -c 'import json, sys
groups = [t["groups"] for t in json.load(sys.stdin)]
print(len(groups), min(groups) >= 192, max(groups) <= 1.1 * min(groups))')" "105 True True" \
	"every target has enough groups, and about as many as the others"
nodes_verify "the old files are intact"

sed -i 's/^\[server\]/&\ndrive_rate = 64M/' 4.conf
kill -HUP "$(cluster_pid server4)"
try "SIGHUP changes the drives' budget" wait_for 30 holds 4 's["scrub"]["drive_rate"] == 64 << 20'
servers_stop 5
nodes_verify "they are intact without a node"
server_start 5
try "the node is taken back" wait_for 300 nodes_settled
servers_stop 3
try "fsck finds the objects of the split groups" server_fsck 3
server_start 3
try "that server is taken back too" wait_for 300 nodes_settled
rm a/*/old* a/*/new*
cluster_umount a
cluster_umount b
# Writes that the faults have interrupted are garbage only once their session has ended.
try "deleted objects and garbage leave the targets" wait_for 300 storage_is_empty
servers_stop
done_testing
