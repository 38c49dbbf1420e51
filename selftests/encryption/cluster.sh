#!/bin/bash
# Three servers with an added shard keep serving while only some of them have the current key.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/encryption/lib.sh"

restart() { # SERVER KEY
	stop_pid "$(cluster_pid "server$1")"
	set_key "$2" "$1.conf"
	server_start "$1"
	try "server $1 restarts with the key file '$2'" wait_for 60 servers_up
}
read_back() { # DIRECTORY
	tier_remount a
	for i in {1..6}; do try "$1/$i is intact" tier_verify "a/volume/$1/$i" 2; done
	is "$(tier_value 's["blobs"]["damaged"]')" 0 "nothing counts as corrupt"
}

create_keys key new
cp key old
s3_start fake
SERVER_SIZE=1G SERVER_LINES="key_file = $T_DIR/key"
nodes_three "copies = 2$(tier_section)"
try "a shard is added" wait_for 60 cfs shard add --nodes 1,2,3 "$NODES_ADDR"
cluster_mount a
try "it gets a volume" cfs volume create a/volume --shard 1
write_markers a/volume
mkdir a/volume/{running,outdated,unset}
for file in a/volume/{running,outdated,unset}/{1..6}; do tier_write "$file" 2; done
tier_evict a/volume
try "recovery points are made" tier flush a
try "a backup is taken" cfs meta backup backup "$NODES_ADDR"
try "meta lost reads both shards" cfs meta lost --config 1.conf
fails "nothing shows the marker" '' shows_marker s3/objects backup backup.shard1

restart 3 old
tier_expect_health "the cluster is healthy" '^health +healthy'
try "two servers change the key" cfs key change --config 1.conf new
tier_expect_health "health notices the difference" 'encryption key differs'
tier_expect_health "the third server notices it too" '9513[^:]*: the bucket is encrypted with key'
read_back running
restart 3 old
tier_expect_health "it cannot use the bucket after a restart" 'S3[a-z ]*: the bucket is encrypted'
read_back outdated
restart 3 ''
tier_expect_health "nor can it without the setting" 'has no key_file'
read_back unset
restart 3 old
try "it changes its key too" cfs key change --config 3.conf new
try "the warnings end" wait_for 90 tier_health_lacks 'key|S3'

cluster_umount a
servers_stop
printf '[server]\nlisten = 127.0.0.1:9511\nstate_dir = %s\n[target.0]\npath = %s\n%s\n' \
	"$T_DIR/restored" "$T_DIR/restored.img" "$(tier_section)" >1.conf
set_key new 1.conf
try "the new key restores both shards" tier restore --config 1.conf --size 1G --take-over --no-owner-check
SERVERS=(1) CLUSTER_ADDR=$NODES_ADDR
server_start 1
try "the server starts" wait_for 60 servers_led
cluster_mount a
try "the volume is intact" has_markers a/volume
cluster_umount a
servers_stop
done_testing
