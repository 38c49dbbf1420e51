#!/bin/bash
# Under a leader of the previous release, ok-to-stop refuses while a client of an older one is there.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
UPGRADE_FROM=0.4
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin
older_bin=$release_bin UPGRADE_FROM=previous
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin

SERVER_SIZE=256M
released nodes_three 'copies = 2'
released cluster_mount previous
T_BIN=$older_bin cluster_mount older
fails "ok-to-stop names the older client" "client .* runs release 0.4" node ok-to-stop 3
try "the leader alone would approve" wait_for 120 released node ok-to-stop 3
cluster_umount older
try "ok-to-stop approves once it has left" wait_for 120 node ok-to-stop 3
cluster_umount previous
servers_stop
cluster_end
done_testing
