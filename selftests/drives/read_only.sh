#!/bin/bash
# A data drive that is write-protected at the start is served and drained, also after a crash.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
servers_begin
CLUSTER_ADDR=127.0.0.1:9511

two_disks 1 ''
server_start 1
health_expect healthy 0 1
write_files old
cluster_kill9 server1
disk_released 1.data
try "the drive is write-protected" mount --bind -o ro 1.data 1.data
cleanup umount -l "$T_DIR/1.data"
server_start 1
try "health names it" wait_for 30 says 1 'target 101 cannot be written'
is_failing() { claudefs target ls "$CLUSTER_ADDR" | grep -Eq '^101 .* failing '; }
try "and so does target ls" wait_for 30 is_failing
like "$(claudefs meta lost "$CLUSTER_ADDR" 2>&1 || echo "status $?")" \
	"target 101 of .* is failing.*unreachable: /old.*status 1" "meta lost does not vouch for its replicas"
nodes_verify "its files are readable"
write_files new
truncate -s 256M spare.img
try "it is drained and replaced" claudefs target replace --config 1.conf 101 "$T_DIR/spare.img"
health_expect healthy 0 1
nodes_verify "the files are readable without it"
try "and meta lost lists none" claudefs meta lost "$CLUSTER_ADDR"
servers_stop 1
done_testing
