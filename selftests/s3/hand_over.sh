#!/bin/bash
# The lead of every shard leaves a server that cannot use the bucket, and stays while none can.
# lane: long
# parallel: idle
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

set_secret() { # SECRET SERVER...
	local i
	for i in "${@:2}"; do
		printf '[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n' "$AWS_ACCESS_KEY_ID" "$1" >secret
		mv secret "secret$i"
	done
}
section() { tier_section "credentials_file = $T_DIR/secret$1"; }
terms() { cat claudefsd?.log | grep -c ' leading shard [01] in term'; }
shard_leader() {
	claudefs shard ls --json "$NODES_ADDR" |
		json_print s '[m["node"] for m in s[1]["members"] if m["state"] == "leader"][0]'
}
leads() { [ "$("$1")" = "$2" ]; } # COMMAND SERVER
uploads() { # NAME
	tier_write "a/$1" 1
	tier_write "a/volume/$1" 1
	try "both shards upload again" wait_for 60 tier flush a
}

s3_start fake
set_secret "$AWS_SECRET_ACCESS_KEY" 1 2 3 4 5
SERVER_SIZE=512M CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
servers_begin
for i in 1 2 3; do
	server_make $i "members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513$(section $i)"
done
for i in 4 5; do
	server_make $i "join = $NODES_ADDR$(section $i)" "role = storage"
	try "storage node $i is added" wait_for 60 node add "127.0.0.1:951$i"
done
try "a shard is added" wait_for 60 claudefs shard add --nodes 3,4,5 "$NODES_ADDR"
cluster_mount a
try "it gets a volume" claudefs volume create a/volume --shard 1
uploads first

# Only one voter of each shard is left with the right secret, so any other successor would not do.
root_heir=$(($(servers_leader) == 1 ? 2 : 1)) shard_heir=$(($(shard_leader) == 4 ? 5 : 4))
set_secret outdated $((3 - root_heir)) 3 $((9 - shard_heir))
try "shard 0 moves to the server that can use the bucket" wait_for 90 leads servers_leader $root_heir
try "so does the added shard" wait_for 90 leads shard_leader $shard_heir
uploads second
tier_expect_health "health names a storage node" "951$((9 - shard_heir))[^!]*cannot use S3"
set_secret "$AWS_SECRET_ACCESS_KEY" 1 2 3 4 5
tier_expect_health "the cluster recovers" 'health +healthy'

# The pauses outlast those after which a node reports that it can, or cannot, use the bucket.
sleep 30
before=$(terms)
s3_fault error status=403 code=AccessDenied
tier_expect_health "no server can use the bucket" 'S3 is unavailable'
sleep 45
s3_fault_clear
uploads third
sleep 30
is "$(terms)" "$before" "no leader has changed, neither in the outage nor after it"
cluster_umount a
servers_stop
done_testing
