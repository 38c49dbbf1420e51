#!/bin/bash
# A restored replica catches up with its primary, and a restarted site is not healthy before it has
# reached its peer.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/mirror/lib.sh"

is_unconfirmed() {
	[[ $(site_in a claudefs health "$CLUSTER_ADDR") = *"mirror /$1: it has not compared itself"* ]]
}

tree_begin
add_home ann 0 && add_home gone 1
claudefs volume create --shard 1 a/plain
try "a tree is mirrored" mirror_pair home --interval 1d
try "and a volume" mirror_pair plain --interval 1d
for day in monday tuesday wednesday; do
	echo $day | tee a/{plain,home,home/ann}/work >/dev/null
	for dir in plain home; do expect_sync a/$dir b/$dir "$dir has the work of $day"; done
	[ $day != monday ] || site_in b claudefs meta backup image "$CLUSTER_ADDR" >/dev/null
	[ $day != monday ] || rm -r a/home/gone
done

cluster_umount b
site_stop agent-b
site_stop server-b
for image in image image.shard1; do
	try "the second site is restored from $image" \
		site_in b claudefs meta restore --config site-b/claudefsd.conf --yes $image
done
site_server b
site_mount b
site_agent b
for dir in plain home; do
	try "$dir is resumed" wait_for 30 claudefs mirror resume --force b/$dir
	try "and catches up" wait_for 90 claudefs mirror sync a/$dir
done
is "$(cat b/home/gone/.snap/diverged-*/file)" gone "a home that was removed since is in a snapshot"
rmdir b/home/gone/.snap/diverged-*
for dir in plain home; do expect_sync a/$dir b/$dir "without that, $dir is equal at both sites"; done
is "$(claudefs snapshot ls --json b | json "j['snapshots']")" "[]" "no other snapshot is left"

cluster_umount a
site_kill agent-a
site_kill server-a
site_server a
for dir in plain home; do
	try "$dir keeps a site that has just returned degraded" wait_for 30 is_unconfirmed $dir
done
site_mount a
site_agent a
try "until it has reached its peer" wait_for 120 site_in a claudefs health "$CLUSTER_ADDR"
mirror_end
