#!/bin/bash
# Nodes and targets are weighted, drained and removed under a verifying writer. What would endanger
# the quorum or the last replica is refused.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

SERVER_LINES=$'rack = left\nlease_ms = 4000'
nodes_three 'copies = 2'
nodes_add_storage 4 'rack = right'
nodes_add_storage 5 'rack = right'
cluster_mount a
health_write_files 100
nodes_sums a >sums
try "the cluster settles" wait_for 120 nodes_settled
is $(($(node_field 4 groups) + $(node_field 5 groups))) 192 "each group has one replica in each rack"

write_and_verify() {
	while [ ! -e stop ]; do
		fio --name=load --filename=a/load --size=16m --rw=randwrite --bs=256k --fsync=8 \
			--verify=crc32c --verify_fatal=1 --verify_state_save=0 --direct=1 >fio.log || return
	done
}
write_and_verify &
writer=$!

is "$(target weight 4 512M)" "" "a target gets a lower weight"
lighter() { [ $((2 * $(node_field 4 groups))) -lt "$(node_field 5 groups)" ]; }
try "and fewer groups" wait_for 120 lighter
is "$(target weight 4 auto)" "" "and its size again"

like "$(node drain 5)" "warning: writes will survive 0" "a node is drained, with a warning"
try "until it has no groups" wait_for 120 node_is 5 drained
is_empty() { [ "$(objects_on "$1")" = 0 ]; }
try "and no objects" wait_for 120 is_empty 5
is "$(node add 5)" "" "the drain is undone"
has_groups() { [ "$(node_field "$1" groups)" -gt 50 ]; }
try "and the node fills again" wait_for 120 has_groups 5

is "$(target drain 1)" "" "the journal's target is drained"
like "$(target remove 1)" "has the journal" "but not removed"
try "a storage node is removed" node remove 4
try "and disappears when its data has moved" wait_for 180 node_is 4 waiting
servers_stop 4
like "$(node remove 2)" "2 metadata servers would be left" "a voter of three is not removed"
try "but it is drained" node drain 2
like "$(node drain 3)" "1 nodes would be left for data" "two replicas need two nodes"
like "$(node drain 9)" "not a member" "an unknown node is refused"
like "$(target add 9)" "target add DEVICE" "so is an unknown target"
try "the drain ends" wait_for 180 node_is 2 drained
like "$(target ls)" '1 +1 +up +drained' "target ls shows it"

touch stop
wait "$writer"
is $? 0 "the writer saw no error and no wrong byte" || diag "$(cat fio.log)"
cluster_umount a
try "the cluster settles at the end" wait_for 120 nodes_settled
like "$(node ok-to-stop 5)" "too few nodes would be left to write to" "one of two data nodes must not stop"
servers_stop 2
names_drained() { [[ $(health 1) = *"target 2 of 127.0.0.1:9512 is down, and has been drained"* ]]; }
try "a drained target that is down is not called rebuilt" wait_for 20 names_drained
server_start 2
try "it returns" wait_for 120 nodes_settled
cluster_kill9 server5
nodes_verify "the last data node has everything"
servers_stop 1 2 3
cluster_end
done_testing
