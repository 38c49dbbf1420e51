#!/bin/bash
# Each shard uploads, evicts and collects below its own keys, and those of a removed shard are
# deleted.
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

SERVER_SIZE=256M
keys() { s3_ls "fs/shards/0$1-" | grep -c "${2-.}"; } # SHARD [PATTERN]
no_keys() { local all; all=$(s3_ls "fs/shards/0$1-") && ! grep -q "${2-.}" <<<"$all"; }
restart_with_s3() { # SERVER...
	local i
	servers_stop "$@"
	for i; do
		tier_configure "$i.conf"
		server_start "$i"
	done
}

nodes_three "copies = 2"
s3_start fake
nodes_add_storage 4
nodes_add_storage 5
restart_with_s3 1 2 3
health_expect healthy 0 1
like "$(shard add --nodes 3,4,5)" "node 4 is not eligible.*\[s3\]" "a node without [s3] takes no shard"
restart_with_s3 4 5
health_expect healthy 0 1
try "shard 1 is added" shard add --nodes 4,5,3
try "shard 2 is added" shard add --nodes 1,2,3
cluster_mount a
shards_volumes a 0 1 2
for id in 0 1 2; do tier_write a/v$id/file$id 12; done
try "flush" tier flush a
is "$(tier_value '(s["cached_bytes"] + s["evicted_bytes"]) // M')" 36 "status sums the shards"
# Shard 0 changes once more, when its table records the uploads of the other shards.
is_current() { tier flush a && tier_holds 's["recovery_point"]["current"]'; }
try "all recovery points are current once the shard table has settled" wait_for 30 is_current
for id in 1 2; do try "shard $id has a recovery point" test "$(keys $id /points/)" -gt 0; done
try "evict" tier evict a
is "$(tier_where 's["evicted_bytes"] // M' a)" 36 "all data has left flash"
tier_remount a
for id in 0 1 2; do try "shard $id reads from its blobs" tier_verify a/v$id/file$id 12; done
try "pin" tier pin a/v1/file1
is "$(tier_where 's["evicted_bytes"], s["pinned_bytes"] // M' a/v1)" "0 12" "it returns to flash"

try "one shard fills the flash" tier_write a/v1/large 350
try "... and gives way to another" tier_write a/v2/larger 400
blobs=$(keys 1 /blobs/)
try "flush" tier flush a
cluster_umount a
servers_stop 4 5
shards_expect_health "a shard is down" "shard 1 has no quorum"
sleep 25 # beyond the quarantine of unknown keys
try "its blobs stay" test "$(keys 1 /blobs/)" -ge "$blobs"
for i in 4 5; do server_start $i; done
cluster_mount a
try "... and are readable" tier_verify a/v1/large 350
try "as are the other's" tier_verify a/v2/larger 400

rm -r a/v2
is "$(shard remove 2)" "" "a shard is removed"
try "its keys are deleted" wait_for 120 no_keys 2
tier_remount a
try "the others' are not" tier_verify a/v1/large 350
shards_expect_health "the cluster is healthy" "^health +healthy"
cluster_umount a
servers_stop
try "fsck on a storage node finds its shard's blobs" "$T_BIN/claudefs" fsck --config 5.conf
sed '/^\[s3\]/,$d' 5.conf >no-s3.conf
fails "... and needs the bucket for that" "has no .s3. section" "$T_BIN/claudefs" fsck --config no-s3.conf
done_testing
