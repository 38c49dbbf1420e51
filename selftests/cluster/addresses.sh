#!/bin/bash
# Nodes remember the metadata servers, also those added later, and all addresses can change at once
# or be swapped. With TLS, and a storage node.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

T_TLS=1 SERVER_SIZE=256M
remembers() { grep -qs ":951$2\$" "state$1/members"; } # SERVER OTHER
gone() { node_is "$1" "" || node_is "$1" waiting; }
addresses_are() { # of the nodes 2 to 5 in the map, and of the first three in Raft's configuration
	[ "$(for i in 2 3 5 4; do node_field $i address; done | xargs)" = "$*" ] &&
		[ "$(CLUSTER_ADDR=$NODES_ADDR cluster_status '*(m["address"] for m in sorted(s["members"], key=lambda m: m["id"]))')" = "${*:1:3}" ]
}
healthy() { "$T_BIN/claudefs" health "$NODES_ADDR" >/dev/null; }

nodes_three "copies = 2"
nodes_add_storage 4
cluster_mount a
health_write_files 20
nodes_sums a >sums
cluster_umount a

server_make 5 "join = $NODES_ADDR"
try "a fourth metadata server asks to join" wait_for 30 node_is 5 waiting
is "$(node add 127.0.0.1:9515)" "" "it is added"
try "the storage node remembers it" wait_for 30 remembers 4 5
NODES_ADDR=127.0.0.1:9512
is "$(node remove 1)" "" "the server that both joined through is removed"
try "... and leaves" wait_for 120 gone 1
try "the cluster settles" wait_for 60 nodes_settled
servers_stop 1 4
SERVERS=(2 3 4 5)
server_start 4
try "the storage node finds the others" wait_for 60 nodes_settled
servers_stop 5
rm 5.img
server_format 5
server_start 5
try "so does a metadata server with an empty journal" wait_for 120 nodes_settled

servers_stop
sed -i 's/^join = .*/join = 127.0.0.1:9512/; s/127\.0\.0\.1:/127.0.0.2:/g' [2345].conf
for i in 2 3 4 5; do server_start $i; done
NODES_ADDR=127.0.0.2:9512 CLUSTER_ADDR=127.0.0.2:9513
try "all nodes move at once" wait_for 60 addresses_are 127.0.0.2:951{2,3,5,4}
try "... and are healthy" wait_for 60 healthy
nodes_verify "all files are intact"

servers_stop
sed -i 's/:9512/:x/g; s/:9513/:9512/g; s/:9515/:9513/g; s/:x/:9515/g' [2345].conf
for i in 2 3 4 5; do server_start $i; done
try "the metadata servers swap their addresses" wait_for 60 addresses_are 127.0.0.2:951{5,2,3,4}
try "... and are healthy" wait_for 60 healthy
nodes_verify "all files are intact"
servers_stop
cluster_end
done_testing
