#!/bin/bash
# One mirror carries a spread tree. The replicas of the jobs follow their primaries in each user's
# volume, and a promotion loses no job that starts meanwhile.
# lane: ci
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/mirror/lib.sh"

tree_begin
claudefs volume auto a/home --depth 2 2>/dev/null
add_home ann 0 && add_home bob 1
for job in {ann,bob}/near; do add_home "$job" "$(shard_of "a/home/${job%/*}")"; done
add_home ann/far 1 && add_home bob/far 0
mkdir -p a/home/bob/far/plain/deep
claudefs volume create a/home/bob/far/plain/inner
claudefs mirror add b/refused --replica --address 127.0.0.1 >refused.token
refused "not directly in it" "a volume in a job's subdirectory is refused" claudefs mirror add a/home --to refused.token
claudefs mirror remove --force b/refused
rmdir a/home/bob/far/plain/inner

try "one token mirrors the tree" mirror_pair home --interval 1d
expect_sync a/home b/home "the users and their jobs arrive"
is "$(roles a/home) $(roles b/home) $(members b/home 'len(m)')" "primary replica 6" "each is a member"
fails "a user's replica is read-only" 'Read-only' mkdir b/home/ann/new
fails "where nobody renames a job" 'Read-only' mv b/home/ann/far b/home/ann/other
refused "only those can move" "a user's volume does not move" claudefs volume move --yes --shard 1 a/home/ann

before=$(rounds a/home)
echo changed >a/home/bob/far/file
expect_sync a/home b/home "a change in a job"
is "$(rounds a/home)" $((before + 1)) "costs one round"

mkdir -p a/home/{ann,cid}/job{1,2}/out
echo result | tee a/home/{ann,cid}/job{1,2}/out/file >/dev/null
mv a/home/bob/far a/home/bob/tmp && mv a/home/bob/near a/home/bob/far && mv a/home/bob/tmp a/home/bob/near
inode=$(stat -c %i b/home/bob/far/file)
expect_sync a/home b/home "one sync brings a new user with jobs, and two jobs that trade names"
is "$(stat -c %i b/home/bob/near/file) $(members b/home 'len(m)')" "$inode 11" "which are not copied again"

try "a job moves to another shard" site_in a claudefs volume move --yes --shard 0 a/home/ann/far
expect_sync a/home b/home "and stays in the tree"
rm -r a/home/ann/near a/home/cid
echo plain >a/home/ann/near
expect_sync a/home b/home "a removed job and a removed user follow"

start_jobs() {
	local i
	for ((i = 0; i < 300; i++)); do
		mkdir "a/home/bob/late$i" || return 0
		echo "late$i" >>started
		sleep 0.05
	done
}
start_jobs 2>/dev/null &
try "one command promotes the tree while jobs start" claudefs mirror promote b/home
wait $!
is "$(roles a/home) $(roles b/home)" "replica primary" "with all its volumes"
is "$(cd b/home/bob && printf '%s\n' late* | sort)" "$(sort started)" "no job is lost"
rmdir b/home/bob/late*
mkdir -p b/home/dan/job
echo dan >b/home/dan/job/file
expect_sync b/home a/home "the first site follows the second"
is "$(mirror_get a/home/dan/job kind)" member "where the depth applies too"

echo divergent >b/home/ann/far/file
echo divergent >b/home/ann/file
try "a forced promotion" claudefs mirror promote --force a/home
is "$(roles a/home)" primary "also takes the jobs"
try "one command resyncs the other site" claudefs mirror resync b/home
mirror_same a/home b/home "which then has the same files"
is "$(cat b/home/ann/{.,far}/.snap/diverged-*/file | xargs)" "divergent divergent" "and snapshots of its changes"

try "the mirror is removed" claudefs mirror remove a/home
try "at both sites" claudefs mirror remove --force b/home
is "$(members a 'len(m)') $(members b 'len(m)')" "0 0" "with all its members"
mirror_end
