#!/bin/bash
# `claudefs s3 restore` rebuilds all shards on one server, also from points of different times.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

configure() {
	printf '[server]\nlisten = 127.0.0.1:9511\nstate_dir = %s\n[target.0]\npath = %s\n[target.1]\npath = %s\n%s\n' \
		"$T_DIR/state1" "$T_DIR/1.img" "$T_DIR/1b.img" "$section" >1.conf
}
restore() { tier restore --config 1.conf --size 512M --no-owner-check "$@" 2>&1; }
destroy() {
	cluster_umount a
	shards_kill "${SERVERS[@]}"
	rm -r ./*.img state?
	configure
}
start() {
	SERVERS=(1) CLUSTER_ADDR=$NODES_ADDR
	server_start 1
	try "the server starts" wait_for 60 servers_led
	cluster_mount a
}
describe() { find a/v? -printf '%p %y %m %i\n' -type f -exec sha1sum {} + | sort; }
newest_point() { restore --list | grep -oE -m 1 "^$1[0-9a-f]{16}"; } # LABEL

nodes_three "copies = 2"
s3_start fake
section=$(tier_section "checkpoint_seconds = 86400")
servers_stop
for i in 1 2 3; do
	echo "$section" >>$i.conf
	server_start $i
done
health_expect healthy 0 1
for id in 1 2; do try "shard $id is added" shard add; done
cluster_mount a
shards_volumes a 0 1 2
try "a volume is nested" claudefs volume create a/v1/nested --shard 2
try "erasure coding is enabled" claudefs cluster enable erasure "$NODES_ADDR"
try "... for a volume" wait_for 30 claudefs layout set a/v2 2+1
for dir in v0 v1 v2 v1/nested; do tier_write a/$dir/file 6 && echo $dir >a/$dir/small; done
wanted=$(describe)
try "flush" tier flush a
destroy

like "$(restore --take-over --point 1:123)" "no recovery point 1:0+123" "an unknown point is refused"
like "$(restore --take-over --point 9:123)" "has no shard 9" "... and an unknown shard"
like "$(restore --take-over)" "point 1:.*point 2:.*start claudefsd" "all shards are restored"
start
is "$(describe)" "$wanted" "all files are back"
shards_expect_health "the server is healthy" "^health +healthy"
try "a restored shard is writable" tier_write a/v1/more 6
try "flush" tier flush a
wanted=$(describe) older=$(newest_point 1:)
try "a later volume is created on shard 1" claudefs volume create a/late --shard 1
try "... and one below it on shard 2" claudefs volume create a/late/orphan --shard 2
echo kept >a/late/orphan/file
late_ino=$(stat -c %i a/late/.)
try "flush" tier flush a
destroy

try "shard 1 is restored to before that" restore --take-over --point "$older"
start
is "$(describe)" "$wanted" "the older files are back"
touch a/v1/new
try "inode numbers are not reused" test "$(stat -c %i a/v1/new)" -gt "$late_ino"
try "the volume without a parent is attached again" wait_for 60 grep -rqs kept a/lost+found
try "the lost volume's directory can be removed" wait_for 60 rmdir a/late
try "another shard is added" shard add
try "flush" tier flush a
sleep 25 # beyond the quarantine of unknown keys
cluster_umount a
servers_stop
try "fsck finds all data" claudefs fsck --read-s3 --config 1.conf
done_testing
