#!/bin/bash
# The new release is installed, but the server has not been restarted. Its own highest format level
# is active, so it would confirm a finalization that changes nothing.
# lane: long
# upgrade: 0.5
# timeout: 900
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
: "${UPGRADE_FROM:=0.3}"
# shellcheck source=selftests/upgrade/lib.sh
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin

finalize() { claudefs cluster finalize "$CLUSTER_ADDR"; }
level() { cluster_status 's["node"]["format_level"]'; }

released cluster_start
try "the release is healthy" wait_for 60 claudefs health "$CLUSTER_ADDR"
fails "finalize names the older leader" "not finalized: node .* runs an older release" finalize
is "$(level)" "$release_level" "the level stays"

cluster_kill9 server
cluster_restart
try "finalize succeeds after the restart" wait_for 60 finalize
is "$(level)" "$(cluster_status 's["node"]["format_level_max"]')" "and raises the level"
cluster_end
done_testing
