#!/bin/bash
# The backup of an added shard goes on when that shard's leader hands over.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/recover.sh"
. "$T_TOP/selftests/lib/failures/hold.sh"

has_another_leader() { local now; now=$(shard_leader 1) && [ "$now" != "$1" ]; } # SERVER

SERVER_SIZE=256M
nodes_three ""
hold_begin
try "a shard is added" shard add --nodes 1,2,3
cluster_mount a
shards_volumes a 1
# An image of several pieces is still open when its first write stalls.
head -c 1M /dev/urandom | split -b 4000 - a/v1/small
cluster_umount a
leads_alone() { [ "$(shard_leader 1)" != "$(servers_leader)" ]; }
try "the shards get different leaders" wait_for 60 leads_alone

leader=$(shard_leader 1)
hold_start fwrite meta backup out/meta "$NODES_ADDR"
try "both images are open" wait_for 30 hold_has 2
kill -STOP "$(cluster_pid "server$leader")"
NODES_ADDR=127.0.0.1:951$((leader % 3 + 1)) try "the shard gets another leader" wait_for 30 has_another_leader "$leader"
kill -CONT "$(cluster_pid "server$leader")"
sleep 2 # the former leader learns of that
hold_finish "^0 saved.*meta.shard1: saved" "the backup covers both shards"
servers_stop
done_testing
