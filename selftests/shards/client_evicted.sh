#!/bin/bash
# An eviction by one shard leaves the locks, leases and dirty data on the other untouched.
# The fence of a lost lock crosses shards.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/shard_client.sh"

LEASE_MS=$(slow 4000)
cluster_start
add_shards 1
cluster_mount a writeback_delay=3600
cluster_mount b
mkdir a/v0
volume_on 1 a/v1
client=$(cluster_pid a) # a subshell would wait for the stopped client when it closes the files

evict() { # SHARD OTHER
	local lost kept before session
	local untouched="s[$2]['session'], m['requests'].get('open'), m['requests'].get('lookup')"
	exec {lost}>"a/v$1/lost" {kept}>"a/v$2/kept"
	flock "$lost"
	flock "$kept"
	echo before >&"$kept"
	session=$(mount_value a "s[$1]['session']")
	# `claudefs client evict` would end the sessions on both shards.
	read -r _ < <(PYTHONPATH=$T_TOP/selftests/lib python3 -B "$T_TOP/selftests/shards/hang_up.py" "$client")
	echo taken >"b/v$1/lost"
	kill -CONT "$client"
	try "shard $1 has evicted the mount" wait_for 60 mount_shows a "s[$1]['session'] > $session" True
	before=$(mount_value a "$untouched")
	like "$({ echo late >&"$lost"; } 2>&1)" "Input/output error" "shard $1: the holder of a lost lock is fenced"
	echo after >&"$kept"
	is "$(mount_value a "$untouched, m['data']['dirty_bytes']")" "$before 13" "shard $2: the data stays dirty under its lease"
	fails "shard $2: the lock is still held" "" flock -n "b/v$2/kept" true
	is "$(xargs <"b/v$2/kept")" "before after" "shard $2: the data is complete"
	exec {lost}>&- {kept}>&-
	is "$(cat "a/v$1/lost")" taken "shard $1: the mount sees the other writer's data"
}
evict 1 0
evict 0 1
is "$(mount_value a 'm["sessions_lost"]')" 2 "no other session was lost"

exec {lost}>a/lock
flock "$lost"
echo dirty >&"$lost"
session=$(mount_value a "s[0]['session']")
read -r _ < <(PYTHONPATH=$T_TOP/selftests/lib python3 -B "$T_TOP/selftests/shards/hang_up.py" "$client")
echo taken >b/lock
kill -CONT "$client"
try "shard 0 has evicted the mount again" wait_for 60 mount_shows a "s[0]['session'] > $session" True
fails "the fence of its lock reaches a volume below it, on the other shard" "Input/output error" touch a/v1/below
exec {lost}>&-
try "until the lock is closed" touch a/v1/below
cluster_end
done_testing
