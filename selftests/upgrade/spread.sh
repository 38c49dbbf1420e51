#!/bin/bash
# A released client creates, uses, renames and removes the jobs of a spread tree, beside a current one.
# upgrade: 0.3,0.4,0.5
# lane: long
# parallel: yes
# timeout: 900
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/volume_commands.sh
. "$T_TOP/selftests/lib/volume_commands.sh"
# shellcheck source=selftests/lib/spread.sh
. "$T_TOP/selftests/lib/spread.sh"
: "${UPGRADE_FROM:=0.2}"
# shellcheck source=selftests/upgrade/lib.sh
. "$T_TOP/selftests/upgrade/lib.sh"

upgrade_begin
spread_begin 3
claudefs trash on b
for job in 1 2 3; do make_tree source/job$job; done
chown -hR 1001:1001 source
find source -exec touch -h -d 2020-01-01 {} + # rsync leaves a link's time alone within a second
expected=$(describe source)

for option in wsync nowsync; do
	if [ $option = wsync ]; then released cluster_mount old; else released cluster_mount old nowsync; fi
	user=scratch/$option
	try "$option: the release makes a user and jobs" as 1001 mkdir -p old/$user/run{1..9}/out
	try "and files in them" as 1001 touch old/$user/run{1..9}/out/file
	cluster_sync old
	is "$(volumes b/$user '(len(v), len({e["shard"] for e in v}))') $(depth_of b/$user) $(total files b/$user)" \
		"(10, 3) 1 9" "they are volumes on all shards"
	try "it removes them" as 1001 rm -rf old/$user/run{1..9}

	try "rsync -a" as 1001 rsync -aH source/ old/$user/
	is "$(describe b/$user)" "$expected" "the current client sees the copy"
	try "it renames a job" as 1001 mv old/$user/job1 old/$user/first
	try "moves it into another" as 1001 mv old/$user/first old/$user/job2/
	try "and out again" as 1001 mv old/$user/job2/first old/$user/job1
	refused "cross-device" "a hard link between jobs" as 1001 ln old/$user/job1/small old/$user/job2/other
	try "it renames the user's directory" as 1001 mv old/$user old/$user.new
	try "the current client renames it back" as 1001 mv b/$user.new b/$user
	is "$(describe old/$user)" "$expected" "the release follows"

	# A client of 0.2 does not number its removals, so only a creation separates them from mv's.
	try "the jobs get one more file" as 1001 touch old/$user/job{1..3}/last
	removed=$(describe old/$user)
	try "rm -rf" as 1001 rm -rf old/$user
	cluster_sync old
	is "$(volumes b/scratch 'len(v)')" 0 "leaves no volume"
	try "the tree is restored" as 1001 claudefs trash restore b/$user
	is "$(describe old/$user)" "$removed" "and the release sees it"
	rm -rf b/$user
	cluster_umount old
done
commands_end
