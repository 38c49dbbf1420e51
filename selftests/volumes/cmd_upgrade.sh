#!/bin/bash
# The volume commands say what to do with a released server or mount, and before the cluster is
# finalized. Afterwards they work on the released data, without a remount.
# lane: long
# timeout: 900
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/volume_commands.sh
. "$T_TOP/selftests/lib/volume_commands.sh"
UPGRADE_FROM=0.1b
# shellcheck source=selftests/upgrade/lib.sh
. "$T_TOP/selftests/upgrade/lib.sh"

all_refused() { # WHEN
	local command words
	for command in "du a/d" "volume create a/new" "quota set a/d --inodes 9" "snapshot create a/d" \
		"snapshot diff a/d one" "clone a/d a/new" "rm -r a/d" "trash on a" "trash restore a/d/gone"; do
		read -ra words <<<"$command"
		refused "claudefs cluster finalize" "$1: $command" claudefs "${words[@]}"
	done
}

upgrade_begin
released cluster_start
cluster_mount a
released cluster_mount b writeback_delay=3600
cd "$T_DIR" || exit 1
make_tree b/d
expected=$(describe a/d)
all_refused "a released server"
refused "claudefs upgrade" "a released mount" claudefs du b/d
cluster_stop
cluster_restart
all_refused "before finalize"
try "finalize" wait_for 60 claudefs cluster finalize "$CLUSTER_ADDR"
is "$(total files a/d) $(ls a)" "5 d" "du counts the old files"
try "a snapshot" claudefs snapshot create a/d one
try "a clone" claudefs clone a/d/.snap/one a/copy
is "$(describe b/copy)" "$expected" "the released mount sees it"
claudefs trash on a
head -c 1M /dev/urandom >payload
for name in removed replaced; do dd if=payload of=b/$name status=none; done
rm b/removed
mv b/d/small b/replaced
for name in removed replaced; do
	claudefs trash restore a/$name --to a/$name.back >/dev/null
	try "the trash has all of a dirty file that it $name" cmp payload a/$name.back
done
commands_end
