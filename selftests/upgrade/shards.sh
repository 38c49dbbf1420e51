#!/bin/bash
# Three servers of the release, with an added shard, are replaced one by one under a verifying
# writer of each build. The first is killed. A released and a current member form a quorum.
# lane: long
# upgrade: 0.3,0.4,0.5
# timeout: 1800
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
# shellcheck source=selftests/lib/shards.sh
. "$T_TOP/selftests/lib/shards.sh"
: "${UPGRADE_FROM:=0.2}"
# shellcheck source=selftests/upgrade/lib.sh
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin
SERVER_LINES=$'checkpoint_bytes = 1M\nlease_ms = 4000'

# While a server is down, the other two must commit together.
replace() { # SERVER stop|kill
	if [ "$2" = stop ]; then servers_stop "$1"; else cluster_kill9 "server$1"; fi
	LOAD_OPS=40 load_advances rolling "the writers go on without server $1" 0 1
	server_start "$1"
	try "server $1 is a member again" wait_for 120 shard_is_on 1 "1 2 3"
	try "the cluster is healthy with it" wait_for 120 nodes_settled
}

released nodes_three 'copies = 2'
is "$(released shard add)" "shard 1 runs on nodes 1 2 3" "the release adds a shard"
released cluster_mount old
cluster_mount new
released shards_volumes old 1
try "the release stores every kind of file" populate old/v1/data
cluster_sync old
manifest old/v1 >written || not_ok "the release reads its own data"

load_start rolling old/v1 new/v1
replace 1 kill
replace 2 stop
replace 3 stop
load_stop rolling 0 0
cluster_umount old
cluster_umount new

cluster_mount new
released cluster_mount old
upgrade_verify new/v1 "the current client sees everything"
upgrade_verify old/v1 "so does the released client"
cluster_umount old
cluster_umount new
servers_stop
for i in 1 2 3; do try "fsck passes on server $i" server_fsck $i; done
cluster_end
done_testing
