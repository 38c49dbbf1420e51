#!/bin/bash
# An upgraded cluster keeps the formats of the latest release, whose servers can run beside the
# current ones, until it is finalized. After that they are refused.
# lane: long
# timeout: 900
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/servers.sh
. "$T_TOP/selftests/lib/servers.sh"
# shellcheck source=selftests/lib/health.sh
. "$T_TOP/selftests/lib/health.sh"
# shellcheck source=selftests/lib/nodes.sh
. "$T_TOP/selftests/lib/nodes.sh"
# shellcheck source=selftests/lib/mistakes.sh
. "$T_TOP/selftests/lib/mistakes.sh"
UPGRADE_FROM=0.1b
# shellcheck source=selftests/upgrade/lib.sh
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin
servers_begin
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513

finalize() { "$T_BIN/claudefs" cluster finalize 127.0.0.1:9511 2>&1; }
level_is() { [ "$(server_status "$1" 's["node"]["format_level"]')" = "$2" ]; } # SERVER LEVEL
restart() { # [released] SERVER
	servers_stop "${*: -1}"
	"${@:1:$#-1}" server_start "${*: -1}"
	try "healthy after a restart of $*" wait_for 120 nodes_settled
}

for i in 1 2 3; do released two_disks $i 'members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513'; done
released two_disks 4 'join = 127.0.0.1:9511' 'role = storage'
for i in 1 2 3 4; do released server_start $i; done
try "the release forms a cluster" wait_for 60 node add 127.0.0.1:9514
released write_files first

servers_stop 2
configure 2 2.data
sed -i.whole /^members/d 2.conf
mv state2 state2.away
refuses 2 'shows that this file system exists' "a released data disk without its journal founds nothing"
mv 2.conf.whole 2.conf
rm -r state2 && mv state2.away state2
configure 2 2.img 2.data
server_start 2
restart 1
write_files mixed
restart 3
try "the level stays" level_is 1 1
like "$(finalize)" 'node 4 .* runs an older release' "finalize waits for the storage node"
restart 4
like "$(health 1)" "run 'claudefs cluster finalize'" "health asks for it"
write_files upgraded

for i in 1 2 3 4; do restart released $i; done
released nodes_verify "the release serves everything again"
released write_files downgraded
for i in 4 3 2 1; do restart $i; done

servers_stop 4
like "$(wait_for 30 says 1 '9514 is down' && finalize)" 'node 4 .* is down' "finalize needs every node"
server_start 4
try "the cluster is finalized" wait_for 60 finalize
try "... which can be repeated" finalize
for i in 1 2 3; do
	try "server $i has the newest level" wait_for 30 level_is $i "$(newest_level)"
done
released write_files finalized

servers_stop 4
released server_start 4
try "a released storage node is refused" wait_for 60 says 1 '9514 is refused: .*upgrade it'
restart 4
servers_stop 3
released refuses 3 'format version 14' "a released metadata server does not start"
server_start 3
try "the cluster is healthy" wait_for 120 nodes_settled
nodes_verify "every file is there"
servers_stop
cluster_end
done_testing
