#!/bin/bash
# A removed metadata server boots again while the server that has been given its ID is down. It takes
# that server's place neither in Raft nor in the map.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

member_address() { server_status "$(servers_leader)" '[m["address"] for m in s["members"] if m["target"] == 4]'; }
is_away() { [ "$(server_status 1 '[m["here"] for m in s["members"] if m["target"] == 4]')" = "[False]" ]; }
member_addresses() { node ls --json | json_print j '[n["address"] for n in j if n["id"] == 4 and n["placement"] != "waiting"]'; }

SERVER_SIZE=256M SERVER_LINES="lease_ms = 3000"
nodes_three "copies = 2"
server_make 4 "join = $NODES_ADDR"
try "a fourth metadata server is added" wait_for 30 node add 127.0.0.1:9514
try "the cluster settles" wait_for 60 nodes_settled
servers_stop 4
try "it is removed while it is down" wait_for 30 node remove --force 4
try "and leaves" wait_for 60 node_is 4 ''

claudefs format --size 256M --cluster "$SERVERS_UUID" --target-id 4 5.img >/dev/null
sed -e 's/:9514/:9515/' -e 's/4\.img/5.img/' -e 's/state4/state5/' 4.conf >5.conf
SERVERS+=(5)
server_start 5
try "its successor is added with the same ID" wait_for 30 node add 127.0.0.1:9515
try "the cluster settles" wait_for 60 nodes_settled
servers_stop 5
try "the successor is away" wait_for 30 is_away
server_start 4
try "the removed server runs" wait_for 30 server_status 4 1
sleep 4 # for several of its reports
is "$(member_address)" "['127.0.0.1:9515']" "Raft keeps the successor's address"
is "$(member_addresses)" "['127.0.0.1:9515']" "and so does the map"
server_start 5
try "the successor returns" wait_for 60 nodes_settled
done_testing
