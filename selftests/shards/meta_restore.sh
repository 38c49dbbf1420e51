#!/bin/bash
# All shards are restored on one server while the cluster is stopped.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/recover.sh"

SERVER_SIZE=512M SERVER_LINES="lease_ms = 3000"
nodes_three "copies = 3"
try "a shard is added" shard add
cluster_mount a
shards_volumes a 1
head -c 300000 /dev/urandom >a/v1/kept
head -c 3M /dev/urandom | split -b 3000 -a 3 - a/v1/small # an image of several messages
nodes_sums a >sums
cluster_sync a
try "a backup is taken" cfs meta backup saved "$NODES_ADDR"
touch a/later a/v1/later
cluster_umount a
servers_stop

head -c -1 saved.shard1 >short
declines truncated "a truncated file is refused" meta restore --config 1.conf --yes short
like "$(cfs meta restore --config 1.conf --yes saved)" "only shard 0, not shard 1: if .* lost too.*Done" "restoring shard 0 names the other"
like "$(cfs meta restore --config 1.conf --yes saved.shard1)" "replaced-[0-9]+.meta.shard1.*Done" "shard 1 is restored"
start 1
try "it runs alone" wait_for 60 shard_is_on 1 1
for i in 2 3; do try "server $i rejoins" cfs cluster rejoin --config $i.conf --yes; done
start 2 3
try "all three vote" wait_for 60 voters_are 1 3
awaits_accept() { [[ $(health 1) = *"shard 1 has 1 of its 3 members until the recovery is accepted"* ]]; }
try "health says why the shard has one member" wait_for 60 awaits_accept
try "one command accepts both" cfs cluster accept --yes "$NODES_ADDR"
declines "no recovery is waiting" "... and leaves no hold" cluster accept --yes "$NODES_ADDR"
try "the shard grows again" wait_for 60 shard_is_on 1 "1 2 3"
cluster_mount a
is "$(nodes_sums a | diff - sums)" "" "the files are those of the backup"
cluster_umount a
servers_stop
done_testing
