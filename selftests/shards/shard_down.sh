#!/bin/bash
# While a metadata shard is down, an ordinary user's killed processes exit, whichever call they wait
# in: also if hundreds have queued in the kernel for one name or file, or others take all workers.
# lane: long
# parallel: idle
# timeout: 400
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/shard_client.sh"

SERVER_LINES="lease_ms = $(slow 3000)"
shards_five_nodes "copies = 2"
cluster_mount a
volume_on 1 a/used
volume_on 1 a/unvisited
chmod 777 a/used
cluster_mount b
cluster_mount few workers_max=2,uring=off

mkfifo outage
declare -A drivers
for name in b few; do
	python3 "$T_TOP/selftests/shards/shard_down.py" $name <outage >$name.survivors &
	drivers[$name]=$!
done
exec {outage}>outage
try "the callers have opened their files" wait_for 60 test -e a/used/b/ready -a -e a/used/few/ready
shards_kill 4 5
for name in b few; do
	try "$name: the lease of shard 1 ends" wait_for 60 mount_shows $name "s[1]['lease_left_ms']" 0
done
exec {outage}>&-
for name in b few; do
	wait "${drivers[$name]}"
	is "$? $(<$name.survivors)" "0 " "$name: all killed processes exit"
done

for i in 4 5; do server_start $i; done
try "the mount goes on" bounded rmdir b/used/b/ready few/used/few/ready
try "the cluster settles" wait_for 120 nodes_settled
for name in a b few; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
