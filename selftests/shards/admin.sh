#!/bin/bash
# claudefs shard, with mistakes. Members follow drains, removals and new disks, and leaders spread.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"

SERVER_SIZE=512M
refused() { # PATTERN ARGUMENT...
	local text status=0
	text=$(shard "${@:2}") || status=$?
	like "$status $text" "^[12] .*$1" "shard ${*:2} is refused"
}
keeps() { [ "$(find "state$1" -maxdepth 1 -name 'member-*' | wc -l)" = "$2" ]; } # SERVER MEMBERS
gone() { node_is "$1" "" || node_is "$1" waiting; }
spread() { shards_are "len({r['leader'] for r in s.values() if r['up']})" 3; }

nodes_three "copies = 2"
is "$(shards_value '*s')" 0 "a cluster starts with shard 0"
refused "3 or 5 members" add --members 4
refused "too few nodes" add --members 5
refused "different nodes" add --nodes 1,2,2
refused "different nodes" add --nodes 1,2
refused "no node 9" add --nodes 1,2,9
refused "no shard 1" drain 1
refused "no shard 99" remove 99
refused "root directory" remove --force 0
refused "an ID is a number" drain one
is "$(shard add)" "shard 1 runs on nodes 1 2 3" "a shard is added"
is "$(shard add)" "shard 2 runs on nodes 1 2 3" "... and another"
is "$(sort -u /proc/"$(cluster_pid server2)"/task/*/comm | grep -c '^cfs-shard-[12]$')" 2 "each has its own thread"
try "the three leaders spread over the three nodes" wait_for 60 spread
health_expect healthy 0 1

nodes_add_storage 4
nodes_add_storage 5
like "$(shard add)" "shard 3 runs on nodes [123] 4 5" "a new shard prefers nodes without one"
is "$(shard remove 3)" "" "an empty shard is removed"
refused "no shard 3" remove 3
try "... and its members are erased" wait_for 30 keeps 5 0
is "$(shards_add --nodes 3,4,5)" "shard 3 runs on nodes 3 4 5" "its id is used again"
try "it is drained" shard drain 3
is "$(shards_value "s[3]['placement']")" draining "... which is listed"
try "the drain is cancelled" shard drain --cancel 3
is "$(shards_value "s[3]['placement']")" active "... which is listed"

try "the cluster settles" wait_for 120 nodes_settled
servers_stop 5
health_expect degraded 1 1
like "$(health 1)" "shard 3: its member on 127.0.0.1:9515 is down" "health names the member"
like "$(node ok-to-stop 4)" "a shard would have no quorum" "a second member must not stop"
health_replace_disk 5
try "a member whose disk is new is replaced" wait_for 90 shards_are "sorted(m['state'] for m in s[3]['members'])" "['follower', 'follower', 'leader']"
is "$(shard remove 3 && shards_add --nodes 3,4,5)" "shard 3 runs on nodes 3 4 5" "the new disk can take a member"
try "the cluster settles" wait_for 120 nodes_settled

is "$(node remove 5)" "" "a node is removed"
try "... and leaves" wait_for 120 gone 5
try "... after its member has moved" shards_are "[m['node'] for m in s[3]['members']][1:]" "[3, 4]"
is "$(node drain 3)" "" "a node is drained"
for id in 1 2 3; do try "shard $id leaves it" wait_for 90 shard_is_on $id "1 2 4"; done
try "... and is erased there" wait_for 60 keeps 3 0

servers_stop
SERVERS=(1 2 3 4)
for i in 1 2 3 4; do try "fsck finds nothing wrong with server $i" server_fsck $i; done
rm -r state1 state2 state4
for i in 1 2 3 4; do server_start $i; done
for id in 1 2 3; do try "shard $id starts from its journals alone" wait_for 90 shard_is_on $id "1 2 4"; done
health_expect healthy 0 1
servers_stop
done_testing
