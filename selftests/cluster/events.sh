#!/bin/bash
# The event history has every kind of event, is bounded by kind, and survives the leader and a restart.
# lane: long
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"

cfs() { "$T_BIN/claudefs" "$@" 2>&1; }
events() { cfs events "${@:2}" "127.0.0.1:951$1"; } # SERVER [OPTION...]
has() { events "$1" | grep -qE -- "$2"; }
expect() { try "$3" wait_for 30 has "$1" "$2"; } # SERVER PATTERN WHAT

SERVER_SIZE=256M
health_cluster
leader=$(servers_leader)
other=$((leader % 3 + 1))
"$T_BIN/claudefs" events --follow --json "127.0.0.1:951$leader" >followed 2>follow.log &
follower=$!
cleanup stop_pid $follower
expect $other "election +127.0.0.1:951$leader: leads shard 0" "a follower has the election"
cfs node maintenance --for 90s 2 on "$CLUSTER_ADDR"
cfs node drain 9 "$CLUSTER_ADDR" >/dev/null
expect $other 'command .*node maintenance 127.0.0.1:9512 seconds=90 \(by 127.0.0.1\): ok$' "a command"
expect $other 'node drain 9 .*: failed: node 9 is not a member' "a refused command"
expect $other 'health .*warning: node 2 .* in maintenance' "a warning"

cluster_mount a
mkdir a/dir a/many
cfs quota set --bytes 1M a/dir
mkdir a/dir/.snap/$'one\e[2J' && rmdir a/dir/.snap/$'one\e[2J'
expect $other 'volume .*quota set /dir bytes=1048576 \(by uid 0, 127.0.0.1\): ok' "a quota"
expect $other 'snapshot rm /dir one\?\[2J ' "a snapshot, without its control character"
cfs volume create a/dir/v && cfs volume create a/dir/w && touch a/dir/w/file && mkdir a/dir/plain
cfs trash on a/dir/v && touch a/dir/v/file && rm a/dir/v/file && cfs trash empty a/dir/v >/dev/null
rmdir a/dir/w a/dir/plain 2>/dev/null
wait_for 30 cfs volume rm a/dir/v
cfs rm -r a/dir/w >/dev/null
expect $other 'volume rm /dir w ' "the removal of a volume with its files"
is "$(events $other | grep -oE '(volume rm|trash empty) [^(]*' | xargs)" "trash empty /dir/v volume rm /dir v volume rm /dir w" \
	"... of an empty one, and of a trash, but of no other directory"
python3 -c 'import os
for i in range(550):
    os.mkdir(f"a/many/.snap/s{i}")
    os.rmdir(f"a/many/.snap/s{i}")'
expect $other 'snapshot rm /many s549 ' "the end of a flood"
is "$(events $other | grep -c ' volume ')" 1000 "its kind is bounded"
try "other kinds stay" has $other 'node drain 9'
cluster_kill9 a
cfs client evict "$(cfs client ls "$CLUSTER_ADDR" | awk 'NR == 2 { print $1 }')" "$CLUSTER_ADDR"
expect $other 'eviction .*evicted by the administrator' "an eviction"

cluster_kill9 "server$leader"
expect $other "failure .*server 127.0.0.1:951$leader is down" "the leader's failure"
expect $other "health .*the cluster is degraded" "the change of health"
try "--follow goes on with another server" wait_for 30 grep -q 'the cluster is degraded' followed
stop_pid $follower
is "$(sort followed | uniq -d | wc -l)" 0 "... and repeats nothing"
is "$(grep 'node drain 9' followed | python3 -c 'import json, sys
print(*sorted(json.load(sys.stdin)))')" "address by id kind outcome server text time_ns" "JSON keys"
is "$(events $other --since 2200-01-01 | wc -l)" 0 "--since leaves out what is older"
like "$(events $other --since 1h)" 'node drain 9' "... and keeps the rest"
like "$(events $other --since soon)" '^claudefs events: --since takes' "a bad time is refused"

rm "state$leader/events"
server_start "$leader"
expect "$leader" 'node drain 9' "a server that lost its history gets it back"
expect "$leader" "server 127.0.0.1:951$leader is up again" "its return"
servers_stop
server_start $other
expect $other 'node drain 9' "the history survives a restart, and needs no quorum"
events $other | grep -v ' volume ' | sed 's/^/# /'
servers_stop $other
cluster_end
done_testing
