#!/bin/bash
# Health lists the slow operations of every shard with their causes, and forgets them afterwards.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"

rows() { health_value "$1" "*sorted({$2 for o in h['slow_operations']['oldest']})" 2>/dev/null; } # SERVER EXPRESSION
causes_are() { [ "$(rows "$1" "f\"{o['shard']}:{o['waits_for']}\"")" = "$2" ]; }                  # SERVER CAUSES
counts() { health_metrics 1 | grep -q "^claudefs_health_slow_operations[ {].*\b$1\$"; }

SERVER_SIZE=512M SERVER_LINES="lease_ms = $(slow 30000)"
servers_begin
for i in 1 2 3; do
	server_make $i $'members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513\ncopies = 2' "metrics_port = 961$i"$'\n'"$SERVER_LINES"
done
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
health_expect healthy 0 1
for i in 4 5; do nodes_add_storage $i "$SERVER_LINES"; done
for nodes in 3,4,5 1,2,3; do try "a shard is added on $nodes" shard add --nodes $nodes; done
try "the leaders spread, so no handover follows" wait_for 60 shards_are "len({row['leader'] for row in s.values()})" 3
cluster_mount a
cluster_mount b writeback_delay=3600
cluster_mount c
shards_volumes a 0 1 2
exec {lock}>a/v0/locked
flock $lock
flock c/v0/locked true {lock}>&- &
jobs=($!)
for id in 0 1 2; do echo dirty >b/v$id/file; done
suspend_pid "$(cluster_pid b)"
for id in 0 1; do
	cat a/v$id/file >"read$id" {lock}>&- &
	jobs+=($!)
done
mkdir c/v2/.snap/one {lock}>&- &
jobs+=($!)

for i in 1 2 3; do
	try "server $i lists the recalls and the barrier, but no lock wait" wait_for 25 causes_are $i "0:recall 1:recall 2:barrier"
done
is "$(rows 1 "o['holder']['name'].endswith('/b')")" True "each names the stopped client"
like "$(health 2)" 'slow operation on shard 1: [a-z]+ of session [0-9]+ \(.*/a\) has waited [0-9]+ s for a lease recall: session [0-9]+ \(.*/b\)' \
	"so does the text"
try "the metric counts them" counts '[3-9]'
kill -CONT "$(cluster_pid b)"
exec {lock}>&-
wait "${jobs[@]}"
is "$(cat read0 read1 a/v2/.snap/one/file | xargs)" "dirty dirty dirty" "all complete when the client continues"
try "and leave the report" wait_for 30 counts 0

for i in 4 5; do suspend_pid "$(cluster_pid "server$i")"; done
claudefs volume create --shard 1 a/late &
try "a request waits for a shard without a quorum" wait_for 25 causes_are 1 0:shard
is "$(rows 1 "o['other_shard']")" 1 "which is named"
for i in 4 5; do kill -CONT "$(cluster_pid "server$i")"; done
wait $!
cluster_end
done_testing
