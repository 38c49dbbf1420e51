#!/bin/bash
# A member goes to a drained node only to replace a lost one, also if that node is away at first.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"

drain() { node drain "$1" >/dev/null && wait_for 60 node_is "$1" drained; } # NODE
is_down() { target ls --json | jq -e ".[] | select(.id == $1) | .up == false"; } # TARGET: in the map
members() { shards_value "len(s[1]['members'])"; }
has_four_members() { [ "$(members)" = 4 ]; }

SERVER_SIZE=256M SERVER_LINES="lease_ms = 3000"
nodes_three "copies = 2"
for i in 4 5 6; do nodes_add_storage $i "$SERVER_LINES"; done
for i in 5 6; do try "node $i is drained" drain $i; done
try "a shard is added on a drained node and all ordinary ones" shard add --nodes 1,2,3,4,5

try "an ordinary node is drained" drain 4
shards_kill 4
try "it is seen to be down" wait_for 60 is_down 4
sleep 10 # the leader plans several times
server_start 4
try "its member has stayed through the drain and the restart" wait_for 30 shard_is_on 1 "1 2 3 4 5"

shards_kill 6
try "the spare is seen to be down" wait_for 60 is_down 6
like "$(node remove 5)" "shard 1" "the dedicated node is removed, with a warning about the shard"
try "its member has left" wait_for 60 has_four_members
leader=$(servers_leader)
servers_stop "$leader"
server_start "$leader"
try "shard 0 has had to change its leader" wait_for 60 servers_led
server_start 6
try "the spare takes the member when it returns" wait_for 30 shard_is_on 1 "1 2 3 4 6"
servers_stop
done_testing
