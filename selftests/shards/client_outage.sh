#!/bin/bash
# While one shard is down, shard 0 included, a mount goes on working on the others. The dead shard
# holds all the dirty data that is allowed, and more waiting processes than there are workers.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/shard_client.sh"
. "$T_TOP/selftests/lib/nowsync.sh"

SERVER_SIZE=1G SERVER_LINES="lease_ms = $(slow 3000)"
shards_five_nodes "copies = 2"
cluster_mount a dirtysize=16M,workers_max=8
cluster_mount b
mkdir a/v0
volume_on 1 a/v1
volume_on 2 a/v2
head -c 24M /dev/urandom >data
# Paths that do not pass through shard 0.
exec 7<a/v2 8<b/v2
here=/proc/$$/fd/7 there=/proc/$$/fd/8
is_down() { mount_shows a "s[$1]['lease_left_ms']" 0; }

outage() { # SHARD SERVER...
	local down=$1 waiters=() i file session
	session=$(mount_value a 's[2]["session"]')
	exec {file}>"a/v$down/dirty"
	head -c 1M data >&"$file"
	shards_kill "${@:2}"
	tail -c +$((1024 * 1024 + 1)) data >&"$file" &
	waiters+=($!)
	exec {file}>&-
	for i in {1..20}; do
		ls "a/v$down/absent$i" 2>/dev/null &
		waiters+=($!)
	done
	try "shard $down: its lease ends" wait_for 60 is_down "$down"
	try "shard $down: another one takes a large file" bounded dd if=data of="$here/large$down" bs=1M conv=fsync
	try "shard $down: ... which a second mount reads" bounded cmp data "$there/large$down"
	# As another job: this one has closed a dirty file on that shard, so its overwrites wait.
	bounded setsid -w tee "$here/small" <<<"text $down" >/dev/null
	is "$(bounded cat "$there/small")" "text $down" "shard $down: recalls are answered"
	is "$(bounded flock "$here/small" flock -n -E 7 "$there/small" true || echo $?)" 7 "shard $down: locks exclude"
	is "$(mount_value a 's[2]["session"], s[2]["caching"], m["data"]["dirty_bytes"] > 8 << 20')" "$session True True" \
		"shard $down: the other session is intact, and the dirty data waits"
	for i in "${@:2}"; do server_start "$i" 7<&- 8<&-; done
	wait "${waiters[@]}"
	try "shard $down: afterwards its dirty data is complete" bounded cmp data "b/v$down/dirty"
	try "shard $down: the cluster recovers" wait_for 120 nodes_settled
}
outage 1 4 5
outage 0 1 3

exec 7<&- 8<&-
cluster_mount n nowsync,writeback_delay=3600
nowsync_prepare n/v1/delegated
echo dirty >n/v2/recalled
touch n/v1/delegated/first
sync n/v1/delegated
suspend_pid "$(cluster_pid server4)" "$(cluster_pid server5)"
bounded mkdir n/v1/delegated/pending
shards_kill 4 5
try "nowsync: write-back does not wait for the operations of a dead shard" bounded grep -q dirty b/v2/recalled
is "$(nowsync_count n pending)" 1 "nowsync: ... which are still pending"
server_start 4
server_start 5
try "nowsync: ... and not lost" bounded test -d b/v1/delegated/pending

cluster_umount n
cluster_umount a
cluster_umount b
servers_stop 1 2 3 4 5
cluster_end
done_testing
