#!/bin/bash
# A persistent mount of the release is upgraded under load, with an open and locked file.
# lane: long
# timeout: 1200
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/persist/lib.sh"
UPGRADE_FROM=previous
. "$T_TOP/selftests/upgrade/lib.sh"
kernel_need fuse-resend
upgrade_begin

install_client() { cp --remove-destination "$T_BIN/claudefs" installed/; }

cluster_start
mkdir installed
released install_client
T_BIN=$T_DIR/installed cluster_mount a persist
cluster_mount b
mkdir b/many && touch b/many/{1..1000}
echo old >b/file
exec 8<a/file
flock 8
work_start a

install_client
try "the released daemon is replaced" claudefs upgrade "$T_DIR/a"
try "and so is the current one" claudefs upgrade "$T_DIR/a"
work_ends a
is "$(find a/many -type f -size 0 | wc -l)" 1000 "a listing is complete"
fails "the lock has been held all along" "" flock -n b/file true
is "$(cat <&8)" old "the open file works"
exec 8<&-
cluster_end
done_testing
