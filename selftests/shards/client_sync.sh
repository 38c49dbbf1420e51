#!/bin/bash
# With nowsync, a synchronous write waits as fsync does for operations pending on a dead shard.
# lane: long
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/shard_client.sh"
. "$T_TOP/selftests/lib/nowsync.sh"

SERVER_SIZE=512M SERVER_LINES="lease_ms = $(slow 3000)"
shards_five_nodes "copies = 2"
cluster_mount n nowsync
cluster_mount b
shards_volumes n 1 2
# The kernel follows a synchronous write with FSYNC, but not an append, which bypasses its pages.
ways=(conv=fsync oflag=sync "oflag=direct,sync" "oflag=append,sync" "oflag=append,dsync")
for way in "${ways[@]}"; do touch "n/v2/$way"; done
nowsync_prepare n/v1/delegated
suspend_pid "$(cluster_pid server4)" "$(cluster_pid server5)"
bounded mkdir n/v1/delegated/pending
shards_kill 4 5

writers=()
head -c 4096 /dev/urandom >block
for way in "${ways[@]}"; do
	dd if=block of="n/v2/$way" bs=4k count=1 conv=notrunc,nocreat "$way" status=none &&
		nowsync_count n pending >"$way" &
	writers+=($!)
done
for way in "${ways[@]}"; do try "$way: the data is written" wait_for 60 test -s "b/v2/$way"; done
try "the dead shard's lease ends" wait_for 60 mount_shows n "s[1]['lease_left_ms']" 0
try "other write-back goes on" bounded cmp -n 4096 block b/v2/oflag=sync
sleep "$(slow 3)" # lets a writer return too early
is "$(nowsync_count n pending)" 1 "the mkdir is still pending"
server_start 4
server_start 5
wait "${writers[@]}"
for way in "${ways[@]}"; do is "$(cat "$way")" 0 "$way: returns only when nothing is pending"; done
try "the directory exists" bounded test -d b/v1/delegated/pending

cluster_umount n
cluster_umount b
servers_stop 1 2 3 4 5
cluster_end
done_testing
