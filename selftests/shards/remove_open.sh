#!/bin/bash
# shard remove spares snapshots, the trash and open unlinked files, also under a new leader.
# lane: long
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"

has_new_leader() { [[ $(shard_leader 1) = [123] && $(shard_leader 1) != "$1" ]]; }
survives() { # WHEN
	sleep "$(slow 4)" # the leader tries to retire the shard several times
	is "$(shards_value "s[1]['placement']")" removing "$1: the removal waits"
}

SERVER_SIZE=512M
nodes_three "copies = 2"
try "a shard is added" shard add
cluster_mount a
cluster_mount b
shards_volumes a 1
head -c 1M /dev/urandom >data
cp data a/v1/file
touch a/v1/empty
exec 7<b/v1/file 8<>b/v1/empty

mkdir a/v1/.snap/one
rm a/v1/file a/v1/empty
fails "a snapshot keeps its volume" "Directory not empty|busy" rmdir a/v1
like "$(shard remove 1)" "still has volumes" "... and its shard"
rmdir a/v1/.snap/one
claudefs trash on a/v1
cp data a/v1/trashed
rm a/v1/trashed
like "$(rmdir a/v1 2>&1)" "not empty" "the trash keeps its volume"
like "$(shard remove 1)" "still has volumes" "... and its shard"
claudefs trash empty a/v1 >/dev/null
try "open files do not keep their volume" wait_for 60 rmdir a/v1
wait_for 60 shards_are "s[1]['volumes']" 0

claudefs shard remove 1 "$NODES_ADDR" >removal 2>&1 7<&- 8<&- &
remover=$!
try "the removal starts" wait_for 60 shards_are "s[1]['placement']" removing
survives "with open files"
leader=$(shard_leader 1)
NODES_ADDR=127.0.0.1:951$((leader % 3 + 1))
shards_kill "$leader"
try "another member leads" wait_for 60 has_new_leader "$leader"
server_start "$leader" 7<&- 8<&-
survives "under a new leader"
try "the file is intact" cmp data /dev/fd/7
exec 7<&-
survives "with an open file that has no data"
try "that file can be written" dd if=data of=/dev/fd/8 bs=1M conv=fsync
exec 8<&-
try "the last close completes the removal" wait_for 90 shards_are '*s' 0
wait "$remover" || true # its server may be the one that was killed

cluster_umount a
cluster_umount b
servers_stop
done_testing
