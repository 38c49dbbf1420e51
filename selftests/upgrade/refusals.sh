#!/bin/bash
# The client refuses a cluster of an older release, and that release's persistent mount goes on.
# lane: long
# timeout: 1200
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/persist/lib.sh"
: "${UPGRADE_FROM:=0.2}"
. "$T_TOP/selftests/upgrade/lib.sh"
kernel_need fuse-resend
upgrade_begin

install_client() { cp --remove-destination "$T_BIN/claudefs" installed/; }

released cluster_start
mkdir installed new
out=$(claudefs mount "$CLUSTER_ADDR" new 2>&1)
like "$? $(wc -l <<<"$out") $out" "^32 1 .*older than release 0.5, or not finalized" \
	"a mount fails with one line"

released install_client
T_BIN=$T_DIR/installed cluster_mount old persist
wait_for 20 daemon_answers old
pid=$(daemon_pid old)
install_client
fails "the takeover is refused" "a release before 0.5 has made this mount" claudefs upgrade "$T_DIR/old"
is "$(daemon_pid old)" "$pid" "the released process stays"
try "and serves" cp "$T_TOP/README.md" old/
released cluster_end
done_testing
