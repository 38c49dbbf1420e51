#!/bin/bash
# Shards are added to three servers under a mount. They form one coherent namespace, and survive the
# loss of a leader and a crash of every server.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/mistakes.sh"

SERVER_SIZE=512M SERVER_LINES="lease_ms = 3000"
save() { dd if=payload of="$1" bs=1M conv=fsync status=none; } # FILE
head -c 300000 /dev/urandom >payload

nodes_three 'copies = 2'
cluster_mount a
cluster_mount b
for id in 1 2; do like "$(shard add)" "^shard $id runs on nodes" "shard $id is added"; done
shards_volumes a 0 1 2
is "$(claudefs volume ls --json b | python3 -c 'import json, sys
print(*sorted(v["shard"] for v in json.load(sys.stdin)["volumes"] if v["path"][-2:-1] == "v"))')" "0 1 2" \
	"another mount sees a volume on each"
for id in 0 1 2; do
	try "shard $id stores a file" save a/v$id/large
	echo first >a/v$id/small
	is "$(cat b/v$id/small)" first "... and recalls dirty data"
	echo second >a/v$id/small
	is "$(cat b/v$id/small)" second "... and cached data"
done
fails "a hard link cannot cross shards" "cross-device" ln a/v1/large a/v2/link
try "mv copies between them" mv a/v1/small a/v2/moved
fails "a volume with files cannot be removed" "not empty" rmdir b/v1
fails "nor can its shard" "volume" shard remove 1
exec {lock}>a/v2/locked
flock $lock
fails "a lock on an added shard excludes another mount" "" flock -n b/v2/locked true
exec {lock}>&-

leader=$(shard_leader 1)
shards_kill "$leader"
try "writes continue without the leader of shard 1" save a/v1/after
try "and another mount reads them" cmp payload b/v1/after
server_start "$leader"
cluster_sync a
nodes_sums a >sums
is "$(wc -l <sums)" 8 "the namespace has every file"
cluster_umount a
cluster_umount b

try "all members are back" wait_for 60 shard_is_on 1 "1 2 3"
shards_kill 1 2 3
for i in 1 2 3; do disk_released $i.img && server_start $i; done
try "they start" wait_for 60 servers_led
nodes_verify "everything survives a crash of all servers"
health_expect healthy 0 1
servers_stop
for i in 1 2 3; do try "fsck finds nothing on server $i" server_fsck $i; done
cluster_end
done_testing
