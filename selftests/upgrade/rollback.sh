#!/bin/bash
# snapshot restore with a released server, before the cluster is finalized, and through a released
# mount. That mount keeps its inode numbers when it is upgraded.
# lane: long
# timeout: 1200
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/volume_commands.sh
. "$T_TOP/selftests/lib/volume_commands.sh"
UPGRADE_FROM=0.2
# shellcheck source=selftests/upgrade/lib.sh
. "$T_TOP/selftests/upgrade/lib.sh"
kernel_need fuse-resend fuse-epoch
upgrade_begin

released cluster_start 4G
cd "$T_DIR" || exit 1
chmod 755 .
mkdir bin installed
cp "$T_BIN/claudefs" bin/
cp "$release_bin/claudefs" installed/
PATH=$T_DIR/bin:$PATH
for id in 1 2; do try "shard $id is added" claudefs shard add "$CLUSTER_ADDR"; done
T_BIN=$T_DIR/installed cluster_mount a persist
try "a volume on shard 2" claudefs volume create --shard 2 a/v
make_tree a/v/d
chown 1001 a/v/d
install -o 1002 -m 644 /dev/null a/v/d/theirs
mkdir a/v/d/.snap/s
expected=$(describe a/v/d)

by_root() { # WHEN
	rm -r a/v/d/sub
	try "$1: root rolls back" claudefs snapshot restore a/v/d s --force
	is "$(describe a/v/d)" "$expected" "$1: completely"
}
without_jobs() { # WHEN
	echo new >>a/v/d/theirs
	like "$(as 1001 claudefs snapshot restore a/v/d/theirs s --force 2>&1; echo "exit $?")" \
		"owner and group cannot be restored.*exit 1$" "$1: another user's file is reported"
	is "$(stat -c %u a/v/d/theirs) $(cat a/v/d/theirs)" "1002 new" "$1: and left alone"
	by_root "$1"
}

without_jobs "a released server"
cluster_stop
cluster_restart
without_jobs "before finalize"
try "finalize" wait_for 60 claudefs cluster finalize "$CLUSTER_ADDR"
echo new >>a/v/d/theirs
restores() { as 1001 claudefs snapshot restore a/v/d/theirs s --force; }
try "a released mount runs the job" wait_for 30 restores
by_root "a released mount"

number=$(stat -c %i a/v/d/small)
cp --remove-destination "$T_BIN/claudefs" installed/
try "the mount is upgraded" claudefs upgrade "$T_DIR/a"
touch a/v/d/small
is "$(stat -c %i a/v/d/small) $((number >> 52))" "$number 2" "and keeps its numbers"
by_root "the upgraded mount"
cluster_end
done_testing
