#!/bin/bash
# The release stores snapshots, clones, trash, quotas and a mirror, on shard 0 and on an added
# shard. After a clean stop, all of it is whole and keeps working in this build. The previous
# release's client works too, and so does its mirror while only one site is upgraded.
# lane: long
# upgrade: 0.3,0.4,0.5
# timeout: 1800
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"
. "$T_TOP/selftests/upgrade/volumes.sh"
: "${UPGRADE_FROM:=0.2}"
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin
how=${UPGRADE_HOW-stop} current_bin=$T_BIN

use_programs() { T_BIN=$1 PATH=$1:$PATH; } # DIRECTORY
runs() { [ "/proc/$(cluster_pid "$1")/exe" -ef "$2" ]; } # NAME PROGRAM
is_healthy() { site_in "$1" claudefs health "$CLUSTER_ADDR"; } # SITE

# The mirror's next round has something to send.
change_mirrors() { # MOUNT NAME
	local shard
	for shard in 0 1; do
		try "$1/m$shard gets the file $2" store "$1/m$shard/sub/$2" 1
	done
}
# A new agent takes over only when the sessions of a killed one are fenced, after about a minute.
sync_mirrors() { # FROM TO WHAT
	local shard
	for shard in 0 1; do
		try "m$shard: a round completes $3" wait_for 120 claudefs mirror sync "$1/m$shard"
		mirror_same "$1/m$shard" "$2/m$shard" "m$shard: the replica is equal $3"
	done
}

keeps_mounts() { [ "$how" = kill ] && is_previous; }
upgrade_site() { # SITE
	try "site $1 runs the release" runs "server-$1" "$release_bin/claudefsd"
	[ "$how" = kill ] || cluster_umount "$1"
	"site_$how" "agent-$1"
	"site_$how" "server-$1"
	[ "$how" = stop ] || keeps_mounts || cluster_kill9 "$1"
	[ "$how$1" != killa ] || keeps_mounts || for shard in 0 1; do load_stop load$shard 3; done
	site_server "$1"
	site_agent "$1"
	try "site $1 runs this build" runs "server-$1" "$current_bin/claudefsd"
	keeps_mounts || compatible site_mount "$1"
	site_mount "$1" "new-$1"
}

use_programs "$release_bin"
mirror_begin
for site in a b; do
	try "site $site gets a shard" site_in $site claudefs shard add "$CLUSTER_ADDR" || exit
done
for shard in 0 1; do
	try "the release fills a volume on shard $shard" fill_volume $shard || exit
	try "... and has one for a load" claudefs volume create --shard $shard a/busy$shard
	try "... and one for a mirror" claudefs volume create --shard $shard a/m$shard
	make_tree a/m$shard
	try "... which it mirrors" mirror_pair m$shard --interval 1h || exit
done
sync_mirrors a b "on the release"
change_mirrors a unsent
cluster_sync a
for shard in 0 1; do
	accounts a/v$shard >accounts$shard.wanted || not_ok "the release reports on shard $shard"
	load_start load$shard a/busy$shard
	load_advances load$shard "a load runs on the release" 0
	[ "$how" = kill ] || load_stop load$shard 0
done

use_programs "$current_bin"
is_previous && other_bin=$release_bin || other_bin=$current_bin
upgrade_site a
for shard in 0 1; do
	if keeps_mounts; then
		load_advances load$shard "the released mount goes on with the current server" 0
		load_stop load$shard 0
	fi
	verify_volume new-a $shard
	! is_previous || PATH=$release_bin:$PATH verify_volume a $shard
	for name in new-a a; do load_check load$shard $name/busy$shard; done
done
use_volume new-a 0 a
PATH=$other_bin:$PATH use_volume a 1 new-a
! is_previous || sync_mirrors new-a b "to a released site"

upgrade_site b
for shard in 0 1; do
	try "m$shard: the released replica is intact" diff -r --no-dereference -x unsent new-{a,b}/m$shard/sub
	refused "Read-only" "m$shard: ... and read-only" touch new-b/m$shard/new
done
change_mirrors new-a upgraded
sync_mirrors new-a new-b "between current sites"
# A crashed mount may have unstored writes, which would hold up the promotion.
for id in $(site_in a claudefs client ls --json "$CLUSTER_ADDR" | json '" ".join(str(c["id"]) for c in j if not c["connections"])'); do
	site_in a claudefs client evict "$id" "$CLUSTER_ADDR" 2>/dev/null
done
for shard in 0 1; do try "m$shard: the replica is promoted" claudefs mirror promote new-b/m$shard; done
change_mirrors new-b promoted
sync_mirrors new-b new-a "in the other direction"
for site in a b; do try "site $site is healthy" wait_for 60 is_healthy $site; done
mirror_end
