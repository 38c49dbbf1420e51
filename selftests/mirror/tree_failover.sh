#!/bin/bash
# A forced promotion of a spread tree keeps the files that were being moved, and revives none. The
# failback takes two commands, and a removed home leaves a replica that has a schedule.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/mirror/lib.sh"

kept() { (cd "$1" && compgen -G "$2" | sed 's|/.snap/.*||' | xargs); } # DIR PATTERN
health() { site_in "$1" claudefs health "$CLUSTER_ADDR" || true; }
has_points() { [ "$(claudefs volume ls --json "$1" | json "j['volumes'][0]['snapshots']")" = "$2" ]; }

tree_begin
claudefs volume auto a/home --depth 2 2>/dev/null
add_home ann 0 && add_home bob 1 && add_home cid 0 && add_home eve 1
for job in ann/{from,to,whole,idle,changed,renamed} bob/old cid/old; do add_home "$job" $((${#job} % 2)); done
random_file a/home/ann/from/moved 4 && cp a/home/ann/from/moved original
mkdir a/home/ann/renamed/sub a/home/ann/renamed/sub/.snap/mine
try "the tree is mirrored" mirror_pair home --interval 1d
expect_sync a/home b/home "its jobs arrive"

rm a/home/ann/idle/file
expect_sync a/home b/home "a file is deleted"
try "its replica keeps the previous point" wait_for 30 has_points b/home/ann/idle 2
expect_sync a/home b/home "the next pass is complete"
try "which deletes that point" wait_for 30 has_points b/home/ann/idle 1

claudefs quota set b/home/ann/to --bytes 1M
random_file a/home/ann/to/large 2
rm a/home/ann/from/file
claudefs mirror sync a/home 2>/dev/null
echo young >a/home/ann/from/young
claudefs mirror sync a/home 2>/dev/null
try "a file arrives after a deletion, while another job fails" wait_for 30 test -e b/home/ann/from/young
mv a/home/ann/from/{moved,young} a/home/ann/to/
mv a/home/ann/whole a/home/ann/to/ 2>/dev/null
refused quota "the target of two moves cannot be copied" claudefs mirror sync a/home
try "but their sources lose the files" wait_for 30 is_absent b/home/ann/from/moved
claudefs mirror pause a/home
add_home ann/late 1 && random_file a/home/ann/late/large 8
claudefs mirror set a/home --bandwidth 100K
claudefs mirror resume a/home
try "a new job gets a replica" wait_for 60 test -d b/home/ann/late
site_stop agent-a
claudefs mirror set a/home --bandwidth 0
echo divergent >a/home/ann/changed/file
add_home cid/late 1
add_home ann/clash 1
cluster_umount a
site_kill server-a
claudefs mirror promote --force --json b/home >promoted
is "$(json "sorted(s['path'].split('/')[3] for s in j['snapshots'])" <promoted)" "['from', 'from', 'whole']" \
	"a forced promotion names the previous points"
previous=(b/home/ann/from/.snap/before-promotion-*)
try "one has the moved file" cmp original "${previous[0]}/moved"
is "$(cat b/home/ann/from/.snap/before-promotion-*/young)" young "one the younger file"
is "$(cat b/home/ann/whole/.snap/before-promotion-*/file)" ann/whole "and one the moved job"
is "$(find b/home/ann/{from,whole} -type f 2>&1)" "" "nothing is revived"
try "a job without a complete round is left out" is_absent b/home/ann/late
try "they can be deleted" rmdir b/home/ann/*/.snap/before-promotion-* b/home/ann/whole

claudefs quota set b/home/ann/to --bytes none
rm -r b/home/ann/{idle,changed} b/home/{bob,cid}
mv b/home/ann/renamed b/home/ann/other
mv b/home/eve b/home/fay
rmdir b/home/ann/other/sub
mkdir b/home/ann/idle
echo file >b/home/ann/clash
site_server a
like "$(health a)" "mirror /home: " "the returning site is not healthy"
site_mount a
site_agent a
try "it gives way" wait_for 90 claudefs mirror resync a/home
lacks "only jobs that have changed keep a snapshot" "bob|idle|renamed|other|from|old" kept a/home '*/*/.snap/diverged-*'
lacks "and only such homes" "bob|eve|fay" kept a/home '*/.snap/diverged-*'
try "the failback needs no other command" claudefs mirror promote a/home
is "$(cat a/home/ann/changed.former-*/.snap/diverged-*/file)" divergent "a removed job keeps its changes"
is "$(cat a/home/ann/late/file a/home/cid.former-*/late/file | xargs)" "ann/late cid/late" "and new jobs stay"
is "$(cat a/home/ann/clash{,.former-*/file} | xargs)" "file ann/clash" "or step aside for a file"
try "a deleted directory leaves its snapshot in its job" test -d a/home/ann/other/.snap/sub@mine/sub
rm -r a/home/cid.former-*/late a/home/ann/clash*
rmdir a/home/{.,*,*/*}/.snap/diverged-* 2>/dev/null
expect_sync a/home b/home "without those snapshots, the sites are equal"
is "$(names a/home) / $(names a/home/ann)" "ann fay / file from idle late other to" "and have what the users have left"

add_home dan 1 && add_home dan/job 0
expect_sync a/home b/home "a home is added"
claudefs snapshot schedule b/home --every 2s --keep 3
claudefs snapshot schedule b/home/dan/job --every 3s --keep 2
try "the replica takes snapshots of it" wait_for 30 compgen -G 'b/home/dan/job/.snap/auto-2s-*'
rm -r a/home/dan
claudefs mirror set a/home --interval 1s
try "its removal follows once they have expired" wait_for 90 is_absent b/home/dan
mirror_end
