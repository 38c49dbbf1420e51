#!/bin/bash
# In a mirrored directory, a volume that fails, is large, is unreachable or is lost stops no other, and
# costs no replica. A promotion that is refused or interrupted loses nothing.
# lane: long
# parallel: yes
# timeout: 1800
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/mirror/lib.sh"

arrives() { # HOME WHAT
	local text=$((++texts))
	echo $text | dd of="a/home/$1/file" conv=fsync status=none
	try "$2" wait_for 90 grep -qx $text "b/home/$1/file"
}
complaint() { site_in a claudefs health "$CLUSTER_ADDR" | grep "mirror /home"; }
complains() { complaint | grep -q "$1"; }
has_roles() { [ "$(roles a/home) $(roles b/home)" = "$1" ]; }
syncs_completely() { claudefs mirror sync a/home && mirror_has a/home incomplete False; }
texts=0

SITE_SERVER=([a]='lease_ms = 3000')
tree_begin
add_home ann 0 && add_home bob 1 && add_home cid 0
try "the directory is mirrored" mirror_pair home --interval 1s
expect_sync a/home b/home "its volumes arrive"

sleep 3
claudefs mirror sync a/home
claudefs quota set b/home/cid --bytes 1M
random_file a/home/cid/big 4
refused "volume cid: .*quota" "a sync names a volume that fails" claudefs mirror sync a/home
lag=$(mirror_get a/home/cid lag_seconds)
try "the time in which it was idle is no lag" test "$lag" -le "$(mirror_get a/home lag_seconds)"
arrives ann "the others go on"
add_home dan 0
arrives dan "and new ones follow"
try "health names it too" wait_for 30 complains cid
claudefs quota set b/home/cid --bytes 1G
expect_recovery a/home b/home "it follows when the cause is gone"

claudefs mirror set a/home --bandwidth 4M
claudefs mirror pause a/home
random_file a/home/cid/huge 240
claudefs mirror resume a/home
expect_status b/home/cid state receiving "a round of a minute begins"
arrives ann "another volume has its turn on the only lane"
try "before that round has ended" is_absent b/home/cid/huge
claudefs mirror set a/home --bandwidth 0
expect_recovery a/home b/home "which then goes on"
rm a/home/cid/huge

site_mount a writer writeback_delay=3600
echo dirty >writer/home/bob/unstored
suspend_pid "$(cluster_pid writer)"
arrives ann "a silent writer holds up no other volume"
like "$(claudefs mirror sync a/home 2>&1)" "round is incomplete" "a sync warns of it"
fails "a promotion is refused, and names it" 'client [0-9]+ \(.*writer\) may have unstored' \
	claudefs mirror promote b/home
is "$(members a/home "sum(e['term'] for e in m)")" 0 "before any volume has changed its role"
kill -CONT "$(cluster_pid writer)"
try "the writer returns" sync writer/home/bob/unstored
cluster_umount writer
expect_recovery a/home b/home "and its data arrives"

# The shard cannot start while a file stands in place of its state.
state=$(echo site-a/state/member-*)
site_stop server-a
mv "$state" away && touch "$state"
site_server a
arrives ann "while a shard is down, the volumes of the others go on"
try "health names an unreachable volume" wait_for 90 complains "bob: shard 1 .* does not answer"
is "$(<b/home/bob/file)" bob "its replica stays"
rm "$state" && mv away "$state"
expect_recovery a/home b/home "and follows again"
try "the shard stops waiting for the sessions that ended meanwhile" wait_for 90 syncs_completely

for i in $(seq 40); do add_home "u$i" $((i % 2)); done
expect_sync a/home b/home "40 more volumes"
site_spawn promoter claudefs mirror promote b/home
T_POLL_SECONDS=0.01 wait_for 60 sh -c 'claudefs mirror ls b/home | grep -q "^primary.*home/"'
site_kill agent-a
kill -TERM "$(cluster_pid promoter)" && wait "$(cluster_pid promoter)"
is "$(roles b/home) $(mirror_get b/home role)" "primary replica replica" "a promotion is interrupted halfway"
promoted=$(members b/home "[e['path'] for e in m if e['role'] == 'primary'][0]")
echo kept >"$promoted/written"
site_agent a
try "the volumes return to the first site" wait_for 90 has_roles "primary replica"
is "$(<"a/${promoted#b/}/written")" kept "with what was written meanwhile"
expect_recovery a/home b/home "and the mirror goes on"

site_stop server-a
rm -r "$state" && touch "$state"
site_server a
try "a shard is given up" wait_for 60 site_in a claudefs shard remove --force 1 "$CLUSTER_ADDR"
try "the empty directory of a lost volume is removed" wait_for 60 rmdir a/home/bob
add_home bob 0
arrives bob "a new volume of that name is mirrored"
for i in $(seq 1 2 40); do wait_for 60 rmdir "a/home/u$i"; done
expect_status b/home/u1 error "the other site lacks it" "the replicas of the lost volumes are reported"
is "$(cat b/home/{bob.former-*/unstored,u1/file} | xargs)" "dirty u1" "and stay"
rm -f "$state"
mirror_end
