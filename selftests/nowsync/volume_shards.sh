#!/bin/bash
# The nowsync setting reaches automatic volumes on other shards, follows a move, and outlasts a
# restart.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/nowsync.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

state() { claudefs volume ls --json "$1" | json '"%(shard)d %(nowsync)s" % j["volumes"][0]'; }

commands_begin
try "a shard is added" claudefs shard add "$CLUSTER_ADDR"
claudefs volume create --shard 0 b/scratch
claudefs volume nowsync b/scratch
claudefs volume create --shard 1 b/scratch/plain
is "$(state b/scratch/plain)" "1 False" "a new volume on another shard is durable"
claudefs volume auto b/scratch
for _ in {1..50}; do
	job=$(mktemp -d -p b/scratch)
	[[ $(state "$job") != 1* ]] || break
done
is "$(state "$job")" "1 True" "an automatic one inherits the setting"
mkdir "$job/dir" "$job/dir/"{1..50}
try "and is asynchronous" test "$(nowsync_count b operations)" -ge 50

try "a durable volume moves" claudefs volume move --yes --shard 0 b/scratch/plain
is "$(state b/scratch/plain)" "0 False" "and stays durable below a nowsync volume"
claudefs volume nowsync --off b/scratch
try "a nowsync volume moves" claudefs volume move --yes --shard 0 "$job"
is "$(state "$job") $(find "a/${job#b/}/dir" -mindepth 1 | wc -l)" "0 True 50" "and keeps its setting"
cluster_kill9 server
cluster_restart
is "$(state "$job")" "0 True" "also in a restart"
commands_end
