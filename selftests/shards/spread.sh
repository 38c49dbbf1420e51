#!/bin/bash
# The jobs of one user under `volume auto --depth 2` spread over four shards, and ordinary tools work
# on them.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/spread.sh"

spread_begin 4
like "$(claudefs volume auto b/scratch --depth 2 2>&1)" "renames and hard links .* EXDEV, so mv copies" \
	"the command warns of the boundaries"
refused "number from 1 to 7" "depth 0" claudefs volume auto b/scratch --depth 0
refused "number from 1 to 7" "depth 8" claudefs volume auto b/scratch --depth 8
refused "either --depth or --off" "both options" claudefs volume auto b/scratch --depth 2 --off
refused "only an administrator" "a user" as 1001 claudefs volume auto b/scratch --depth 3

try "a user starts 64 jobs at once" as 1001 mkdir -p b/scratch/ann/job{1..64}/out
as 1001 touch b/scratch/ann/job{1..64}/out/{1..4}
is "$(depth_of b/scratch) $(depth_of a/scratch/ann) $(depth_of a/scratch/ann/job1)" "2 1 0" \
	"each level inherits one less"
is "$(volumes b/scratch '(len(v), sum(e["auto_depth"] for e in v))')" "(65, 1)" \
	"the user and the jobs are volumes, and nothing below them"
largest=$(volumes b/scratch/ann 'max(sum(e["inodes"] + 1 for e in v if e["shard"] == s and not e["auto_depth"]) for s in range(4))')
try "the largest shard has $largest of their 384 inodes, which is at most 30 %" \
	test "$((largest * 100))" -le $((384 * 30))
is "$(as 1001 claudefs du --json b/scratch/ann | json 'j["usage"][0]["files"]') $(as 1001 du --inodes -s a/scratch/ann)" \
	$'256 385\ta/scratch/ann' "both kinds of du count all shards"
dd if=/dev/zero bs=64K count=1 status=none | tee b/scratch/ann/job{1..8}/out/1 >/dev/null
claudefs sync b
totals="[($((8 * 65536)), 384)]"
is "$(volumes b/scratch '[(e["bytes"], e["inodes"]) for e in v if e["auto_depth"]]')" "$totals" \
	"and so does the user's row in volume ls"
is "$(volumes b '[(e["bytes"], e["inodes"] - 2) for e in v if e["path"] == "b"]')" "$totals" \
	"and the row above that"
like "$(claudefs quota set b/scratch/ann --user 1001 --inodes 1000 2>&1)" "warning: .* volumes below" \
	"a user limit warns that it does not cover the jobs"
is "$(claudefs quota set b/scratch/ann/job1 --user 1001 --inodes 1000 2>&1)" "" "a job's limit does not warn"
volume_for 1001 b/far 1
claudefs quota set b/far --default --inodes 7
like "$(claudefs quota ls b)" "default .* 7 +- +- +b/far" "quota ls has the defaults of other shards"
is "$(as 1002 claudefs volume ls b/far 2>&1 >/dev/null)" "" "volume ls does not warn of complete sizes"
chmod 700 b/far
like "$(as 1002 claudefs volume ls b 2>&1 >/dev/null && echo success)" \
	"warning: the sizes lack volumes .*success" "it warns of an unreadable volume on another shard"
rmdir b/far

refused "another volume" "a clone of the tree is refused" claudefs clone b/scratch b/clone
refused "name your own volume" "so is a user's snapshot of it" as 1001 claudefs snapshot create b/scratch/ann

for shard in 0 2; do
	user=b/scratch/on$shard
	volume_for 1001 $user $shard
	is "$(depth_of $user)" 1 "a user's volume on shard $shard inherits the depth"
	for job in 1 2 3 4; do make_tree source/job$job; done
	chown -hR 1001:1001 source
	try "rsync -a" as 1001 rsync -aH source/ $user/
	is "$(as 1001 rsync -aHni source/ "a/${user#b/}/")" "" "... leaves no difference"
	try "... in jobs on several shards" test "$(volumes $user 'len({e["shard"] for e in v})')" -gt 1
	expected=$(describe $user)
	try "mv renames a job" as 1001 mv $user/job1 $user/first
	try "mv copies a job into another" as 1001 mv $user/first $user/job2/
	refused "cross-device" "a hard link between jobs" as 1001 ln $user/job3/small $user/job4/other
	try "mv copies a directory out of a job" as 1001 mv $user/job2/first $user/job1
	is "$(describe $user) $(volumes $user 'len(v)')" "$expected 5" "... as a new job"
	as 1001 mkdir $user.copy
	try "tar" as 1001 bash -o pipefail -c "tar --format=posix -C $user -c . | tar -C $user.copy -x"
	is "$(describe $user.copy)" "$expected" "... copies the tree"
	try "rm -rf" as 1001 rm -rf $user
	try "claudefs rm -r" as 1001 claudefs rm -r $user.copy
	rm -r source
done
for shard in 0 1 2 3; do
	job=b/scratch/ann/final$shard
	volume_for 1001 $job $shard
	as 1001 touch "a/${job#b/}/old"
	refused "mv: cannot .*not empty" "a rename does not replace a used job on shard $shard" \
		as 1001 mv -T b/scratch/ann/job1$shard $job
	as 1001 rm $job/old
	try "... but an empty one" as 1001 python3 -c "import os; os.rename('b/scratch/ann/job1$shard', '$job')"
	is "$(ls $job) $(ls "a/${job#b/}")" "out out" "... for every mount"
done
try "rm -rf of all jobs" as 1001 rm -rf a/scratch/ann
is "$(volumes b 'len(v)') $(ls b/scratch)" "1 " "no volume is left"

claudefs volume auto b/scratch
mkdir -p b/scratch/flat/plain
is "$(volumes b/scratch 'len(v)') $(depth_of b/scratch)" "1 1" "without --depth, the depth is 1 again"
commands_end
