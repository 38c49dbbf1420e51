#!/bin/bash
# The nowsync setting is refused below format level 5, and a released mount stays durable with it.
# lane: long
# timeout: 900
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/nowsync.sh
. "$T_TOP/selftests/lib/nowsync.sh"
# shellcheck source=selftests/lib/volume_commands.sh
. "$T_TOP/selftests/lib/volume_commands.sh"
UPGRADE_FROM=0.4
# shellcheck source=selftests/upgrade/lib.sh
. "$T_TOP/selftests/upgrade/lib.sh"

upgrade_begin
released cluster_start
cluster_mount a
released cluster_mount b
cd "$T_DIR" || exit 1
claudefs volume create a/scratch
refused "needs format level 5.*finalize" "a released server" claudefs volume nowsync a/scratch
refused "needs format level 5.*finalize" "which also lacks required encryption" \
	claudefs cluster enable encryption "$CLUSTER_ADDR"
cluster_stop
cluster_restart
refused "needs format level 5.*finalize" "before finalize" claudefs volume nowsync a/scratch
try "finalize" wait_for 60 claudefs cluster finalize "$CLUSTER_ADDR"
try "then it can be set, also through a released mount" claudefs volume nowsync b/scratch
mkdir {a/scratch/new,b/scratch/old}{,/{1..50}}
try "the current mount is asynchronous without a remount" test "$(nowsync_count a operations)" -ge 50
is "$(nowsync_count b operations)" 0 "the released one is durable"
is "$(describe b/scratch)" "$(describe a/scratch)" "both see the same"
try "the released command lists the volume" "$release_bin/claudefs" volume ls b/scratch
commands_end
