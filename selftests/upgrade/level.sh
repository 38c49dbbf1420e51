#!/bin/bash
# The highest format level comes only on request, and only when every node can follow. A server that
# reports level 5 stands in for the previous release.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

older() { T_BIN=$T_PROGS/../level_5 "$@"; }
finalize() { claudefs cluster finalize "$NODES_ADDR"; }
level_is() { [ "$(server_status "$1" 's["node"]["format_level"]')" = "$2" ]; } # SERVER LEVEL
says() { [[ $("${@:2}" 2>&1) =~ $1 ]]; } # REGEX COMMAND...

SERVER_SIZE=256M SERVER_LINES="lease_ms = 3000"
older nodes_three 'copies = 2'
try "a cluster of older servers has level 5" level_is 1 5
cluster_mount a
mkdir a/dir
for name in one two three; do head -c 100000 /dev/urandom >a/dir/$name; done
cluster_sync a
nodes_sums a >sums

for i in 1 2; do servers_stop $i && server_start $i && health_expect healthy 0 $i; done
fails "finalize waits for the last older server" "node 3 .* runs an older release" finalize
servers_stop 3 && server_start 3
try "then health asks for it" wait_for 60 says "run 'claudefs cluster finalize'" health 1
try "the level has not risen by itself" level_is 1 5
fails "nothing was migrated" "" says migrated health 1

try "the cluster is finalized" wait_for 60 finalize
for i in 1 2 3; do
	try "server $i has the newest level" wait_for 30 level_is $i "$(newest_level)"
done
cluster_umount a
nodes_verify "the files are intact"

servers_stop 3
fails "an older server is refused from now on" "cannot follow the cluster's format level" \
	timeout "$(slow 60)" "$T_PROGS/../level_5/claudefsd" --config 3.conf
servers_stop 1 2
for i in 1 2 3; do try "fsck finds nothing on server $i" server_fsck $i; done
cluster_end
done_testing
