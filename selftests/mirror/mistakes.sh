#!/bin/bash
# No mistake of an operator makes one end overwrite data that only the other has.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"

pair() { # NAME
	claudefs volume create "a/$1" && echo common >"a/$1/file" && mirror_pair "$1" --interval 1h &&
		claudefs mirror sync "a/$1"
}
resync() { claudefs mirror resync --json "$1" | json 'j["snapshot"]'; }
roles() { echo "$(mirror_get "a/$1" role) $(mirror_get "b/$1" role)"; }

mirror_begin
try "a volume is mirrored" pair v
claudefs volume create a/second
echo second >a/second/file
claudefs mirror add a/second --to v.token
refused "another" "a second volume with the same token is rejected" claudefs mirror sync a/second
try "the first goes on" claudefs mirror sync a/v
is "$(cat b/v/file)" common "and keeps its replica"
try "the second is removed" claudefs mirror remove a/second

refused "primary already" "a primary is not promoted" claudefs mirror promote --force a/v
echo newer >a/v/file
refused "replica" "the only primary cannot give way" timeout 60 claudefs mirror resync a/v
is "$(roles v) $(mirror_get a/v resyncing) $(cat a/v/file)" "primary replica False newer" "and is unchanged"
try "resync of a sound replica is harmless" claudefs mirror resync b/v
is "$(roles v) $(cat b/v/file)" "primary replica newer" "it catches up"

like "$(claudefs mirror promote --force b/v)" "which is [0-9]+s old" "a forced promotion gives the data's age"
for site in a b; do echo "at $site" >$site/v/file; done
for site in a b; do refused "primar" "site $site reports two primaries" claudefs mirror sync $site/v; done
site_stop agent-a
for site in a b; do # both orders exist before the agents meet
	site_spawn resync claudefs mirror resync $site/v
	wait_for 10 mirror_has $site/v resyncing True
	site_kill resync
done
site_agent a
try "resync at both ends is a conflict" wait_for 30 mirror_has a/v error 'both.*resync'
site_stop agent-a
for site in a b; do claudefs mirror pause $site/v && claudefs mirror resume $site/v; done
site_agent a
is "$(roles v) $(cat a/v/file), $(cat b/v/file)" "primary primary at a, at b" "that changes neither"

snapshot=$(resync b/v)
is "$(cat b/v/file), $(cat "b/v/.snap/$snapshot/file")" "at a, at b" "resync at the wrong end keeps its data"
try "it is promoted again" claudefs mirror promote b/v
try "and restored" claudefs snapshot restore --force b/v "$snapshot"
claudefs mirror sync b/v
is "$(cat a/v/file)" "at b" "which reaches the other site"

claudefs mirror promote --force a/v >/dev/null
echo forced >a/v/file
like "$(claudefs mirror resync b/v)" "in the snapshot diverged-" "after both were forced, resync names its snapshot"
is "$(roles v) $(cat b/v/file)" "primary replica forced" "and the conflict is over"

refused "or --force" "removing a replica needs --force" claudefs mirror remove b/v
try "with which it works" claudefs mirror remove --force b/v
echo own >b/v/file
refused "" "the primary then fails" claudefs mirror sync a/v
is "$(cat b/v/file)" own "and leaves the former replica alone"
try "another volume is mirrored" pair w
try "its primary is removed" claudefs mirror remove a/w
refused "" "the replica then fails" claudefs mirror sync b/w
is "$(mirror_get b/w role) $(cat b/w/file)" "replica common" "and keeps its data"

for volume in keep drop drill; do try "the volume $volume is mirrored" pair $volume; done
try "the primary's metadata is backed up" site_in a claudefs meta backup image "$CLUSTER_ADDR"
for volume in keep drop; do echo newer >a/$volume/file && claudefs mirror sync a/$volume; done
cluster_umount a
site_stop agent-a
site_stop server-a
try "and restored" site_in a claudefs meta restore --config site-a/claudefsd.conf --yes image
site_server a
site_mount a
site_agent a
rm a/drill/file
for action in sync resume; do
	refused "restored from a backup.*resume --force" "a restored end refuses $action" claudefs mirror $action a/drill
done
like "$(site_in a claudefs health "$CLUSTER_ADDR")" "! mirror /drill: it was restored" "health says so"
for volume in keep drop; do claudefs mirror resume --force a/$volume; done
refused "resync" "an older primary is a conflict" claudefs mirror sync a/keep
is "$(cat a/keep/file) $(cat b/keep/file)" "common newer" "the replica keeps the newer data"
claudefs mirror promote --force b/keep >/dev/null
try "the primary can give way" claudefs mirror resync a/keep
is "$(cat a/keep/file)" newer "and gets it back"
snapshot=$(resync b/drop)
is "$(cat b/drop/file) $(cat "b/drop/.snap/$snapshot/file")" "common newer" "or the replica, with a snapshot"
is "$(mirror_get a/drill state) $(cat b/drill/file)" "restored common" "the agent has left the third replica alone"

try "the replica's metadata is backed up" site_in b claudefs meta backup image "$CLUSTER_ADDR"
cluster_umount b
site_stop agent-b
site_stop server-b
try "and restored" site_in b claudefs meta restore --config site-b/claudefsd.conf --yes image
site_server b
site_mount b
site_agent b
claudefs mirror resume --force a/drill
try "a restored replica turns its primary away" wait_for 60 mirror_has a/drill error "other end.*restored"
claudefs mirror resume --force b/drill
try "until it is resumed" wait_for 60 claudefs mirror sync a/drill
is "$(ls b/drill)" "" "and then follows"
mirror_end
