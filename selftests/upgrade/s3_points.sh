#!/bin/bash
# A bucket of the third release restores, and so does one with points from before and after the
# upgrade is finalized. Until then, that release can restore the points of this one.
# lane: long
# parallel: yes
# timeout: 900
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/s3.sh
. "$T_TOP/selftests/lib/s3.sh"
# shellcheck source=selftests/lib/tier.sh
. "$T_TOP/selftests/lib/tier.sh"
UPGRADE_FROM=0.2
# shellcheck source=selftests/upgrade/lib.sh
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin

s3_start fake
released cluster_start 256M
released tier_restart "checkpoint_seconds = 86400"
released cluster_mount a
tier_write a/released 5
try "the release makes a point" released tier flush a
cluster_umount a

# On a copy of the prefix.
restores() ( # NAME FILE...
	local key file server
	s3_ls fs/ | while read -r key _; do s3_get "$key" >object && s3_put "$1/${key#fs/}" object; done
	printf '[server]\nlisten = 127.0.0.1:9512\nstate_dir = %s\n[target.0]\npath = %s\n' \
		"$T_DIR/$1" "$T_DIR/$1.img" >"$1.conf"
	tier_section "prefix = $1" >>"$1.conf"
	tier restore --config "$1.conf" --size 256M --take-over --no-owner-check || exit
	"$T_BIN/claudefsd" --config "$1.conf" 2>"$1.log" &
	server=$!
	trap 'umount "$1.mnt"; stop_pid $server' EXIT
	mkdir "$1.mnt"
	wait_for 30 "$T_BIN/claudefs" mount -o "cachedir=$T_DIR/$1.cache" 127.0.0.1:9512 "$1.mnt" || exit
	for file in "${@:2}"; do tier_verify "$1.mnt/$file" 5 || exit; done
)
newest_version() { s3_get "$(s3_ls fs/points/ | tail -n 1 | cut -d' ' -f1)" | od -An -tu4 -j 4 -N 4 | tr -d ' '; }

cluster_stop
try "this build restores it" restores first released
cluster_restart
cluster_mount a
tier_write a/upgraded 5
try "this build makes a point" tier flush a
is "$(newest_version)" 1 "in the old format"
try "the release restores that" released restores second released upgraded

try "the upgrade is finalized" wait_for 30 "$T_BIN/claudefs" cluster finalize "$CLUSTER_ADDR"
tier_write a/finalized 5
try "the next point" tier flush a
is "$(newest_version)" 2 "has the new format"
try "and restores" restores third released upgraded finalized
cluster_end
try "fsck" cluster_fsck
done_testing
