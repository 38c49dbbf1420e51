#!/bin/bash
# A persistent mount of the latest release is upgraded and then uses a shard. The current client
# finds no further shard on a released server.
# lane: long
# timeout: 1200
UPGRADE_FROM=0.1b
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/shard_client.sh
. "$T_TOP/selftests/lib/shard_client.sh"
# shellcheck source=selftests/upgrade/lib.sh
. "$T_TOP/selftests/upgrade/lib.sh"
kernel_need fuse-resend
upgrade_begin

install_client() { cp --remove-destination "$T_BIN/claudefs" installed/; }
upgrade() { install_client && claudefs upgrade "$T_DIR/a" 2>&1; }
open_on_shard() { # MOUNT SHARD: by a FUSE file handle; prints the error
	bounded python3 -c "import ctypes, errno, os, struct
handle = struct.pack('5I', 12, 0x81, $2 << 20, 2, 0)
ctypes.CDLL(None, use_errno=True).open_by_handle_at(os.open('$1', 0), handle, 0)
print(errno.errorcode[ctypes.get_errno()])"
}

released cluster_start
cluster_mount b
echo old >b/file
is "$(open_on_shard b 5)" ESTALE "a released server: the handle of another shard is stale"
cluster_umount b
cluster_stop
cluster_restart
try "the cluster is finalized" wait_for 60 claudefs cluster finalize "$CLUSTER_ADDR"
try "a shard is added" wait_for 60 claudefs shard add "$CLUSTER_ADDR"
cluster_mount b
is "$(open_on_shard b 5)" ESTALE "so is that of a shard which does not exist"
volume_on 1 b/volume
echo new >b/volume/file

mkdir installed
released install_client
T_BIN=$T_DIR/installed cluster_mount a persist
exec 8<a/file
flock 8
try "the released daemon is replaced" upgrade
try "it can come back while only shard 0 is in use" released upgrade
like "$(cat a/volume/file 2>&1)" "Object is remote" "it cannot enter the volume"
try "it is replaced again" upgrade
like "$(upgrade)" "remount it" "the command says that the mount keeps the flags of the release"
try "the volume is readable" wait_for 30 grep -qs new a/volume/file
like "$(released upgrade)" "laid out differently" "the release now refuses to take over"
fails "the lock has been held all along" "" flock -n b/file true
is "$(cat <&8)" old "the open file works"
exec 8<&-
cluster_end
done_testing
