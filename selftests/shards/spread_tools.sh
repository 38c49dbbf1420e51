#!/bin/bash
# The trash, claudefs rm, snapshots and clones in a spread tree, whose user and jobs are on the
# shard of their directory and on others.
# lane: ci
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/spread.sh"

spread_begin 3
volume_for 1001 b/scratch/on0 0
volume_for 1001 b/scratch/on1 1
try "the trash is turned on" claudefs trash on b
try "all is under one quota" claudefs quota set b/scratch --bytes 1G

fill() { # USER'S DIRECTORY: a job on each shard
	local shard
	for shard in 0 1 2; do
		volume_for 1001 "$1/job$shard" $shard
		make_tree "$1/job$shard"
	done
	echo notes >"$1/notes"
	chown -hR 1001:1001 "$1"
}
layout() { volumes "$1" '" ".join(sorted("%d:%d" % (e["auto_depth"], e["shard"]) for e in v))'; }

for user in b/scratch/on{0,1}; do claudefs trash on "$user"; done
for user in b/scratch/on{0,1}; do
	fill "$user"
	expected=$(describe "$user")
	volumes=$(layout "$user")
	for remove in "rm -rf" "claudefs rm -r"; do
		# shellcheck disable=SC2086 # the command has several words
		try "$user: $remove" as 1001 $remove "$user"
		try "its owner restores it" as 1001 claudefs trash restore "$user"
		is "$(describe "a/${user#b/}") $(layout "$user")" "$expected $volumes" "with its volumes"
	done

	as 1001 rm -rf "$user"
	try "one file of a job on another shard" as 1001 claudefs trash restore "$user/job2/small"
	is "$(cd "$user" && find . -type f)" ./job2/small "comes back alone"
	try "and then the rest" as 1001 claudefs trash restore "$user"
	is "$(describe "$user")" "$expected" "which completes it"

	as 1001 rm -rf "$user/job0" "$user/job2/sub"
	like "$(as 1001 claudefs trash ls "$user")" "$user/job0.*$user/job2/sub/big" \
		"after an interrupted removal, the list has the entries of all volumes"
	try "one command restores them" as 1001 claudefs trash restore "$user"
	is "$(describe "$user")" "$expected" "completely"

	as 1001 rm -rf "$user"
	as 1001 mkdir -p "$user/next"
	try "its name is in use again" as 1001 claudefs trash restore "$user" --to "$user.old"
	is "$(describe "$user.old") $(layout "$user.old")" "$expected $volumes" "so it gets another"

	as 1001 rm -rf "$user.old/job2"
	if [ "$user" = b/scratch/on1 ]; then
		try "a job's directory is renamed" as 1001 mv "$user.old" "$user.new"
		try "the removed job still returns" as 1001 claudefs trash restore "$user.new/job2"
		is "$(describe "$user.new")" "$expected" "to the new place"
	fi
done

job=b/scratch/again/job
volume_for 1001 b/scratch/again 1
for shards in "1 2" "2 1" "2 2" "2 0"; do
	volume_for 1001 $job "${shards% *}"
	make_tree $job
	truncate -s 20M $job/sparse
	chown -hR 1001:1001 $job
	expected=$(describe $job)
	rm -r $job
	volume_for 1001 $job "${shards#* }"
	try "shards $shards: a restore into a job that was made again" as 1001 claudefs trash restore $job
	is "$(describe $job) $(find b/scratch -maxdepth 1 -name ".*")" "$expected " \
		"is complete, and leaves nothing else"
	is "$(total trash_entries b/scratch/again) $(stat -c %b $job/sparse)" "1 0" \
		"the trash keeps only the old directory, and holes stay"
	rm -r $job
	claudefs trash empty b/scratch/again >/dev/null
done
volume_for 1001 $job 2
touch $job/{early,late}
rm $job/early
rm -r $job
claudefs trash restore $job >/dev/null
mv $job $job.new
like "$(claudefs trash ls b/scratch/again)" "$job/early$" "what a restore leaves keeps its old path"

before=$(stat -c %z b/scratch/again $job.new)
mv b/scratch/again b/scratch/later
renamed=$(stat -c %z b/scratch/later b/scratch/later/job.new)
sleep 2
is "$(stat -c %z a/scratch/later a/scratch/later/job.new)" "$renamed" "no ctime changes after a rename"
is "$(diff <(echo "$before") <(echo "$renamed") | head -1)" 1c1 "which changes only its own directory's"

volume_for 1001 b/scratch/large 1
volume_for 1001 b/scratch/large/job 1
as 1001 touch b/scratch/large/job/{1..1100}
try "rm -rf of a user whose job has more entries than one step moves" as 1001 rm -rf b/scratch/large
try "... is undone" as 1001 claudefs trash restore b/scratch/large
is "$(total files b/scratch/large)" 1100 "... completely"

volume_for 1001 b/scratch/moving 1
volume_for 1001 b/scratch/moving/job 2
volume_for 1001 b/scratch/flat 1
claudefs volume auto --off b/scratch/flat
for name in moving flat; do
	try "$name moves to another shard" claudefs volume move --yes --shard 0 b/scratch/$name
done
is "$(layout b/scratch/moving) $(layout b/scratch/flat)" "0:2 1:0 0:0" "each keeps its own depth"

user=b/scratch/on1.new
as 1001 rm "$user"/job{0,1,2}/small
is "$(as 1001 claudefs trash empty --json $user | json 'j["inodes"]') $(total trash_entries $user)" "3 0" \
	"trash empty includes the jobs"
try "so does trash off" claudefs trash off $user
is "$(volumes $user '{e["trash_seconds"] for e in v}')" "{0}" "... on every shard"
try "and trash on" claudefs trash on $user --keep 1h
is "$(volumes $user '{e["trash_seconds"] for e in v}')" "{3600}" "... too"

like "$(claudefs snapshot create b/scratch s 2>&1)" "^[^"$'\n'"]*warning: no snapshot covers this tree.*/.snap/s" \
	"a snapshot of the tree first says what it is"
is "$(cat $user/.snap/s/notes $user/job{0,1,2}/.snap/s/new* | xargs) $(ls $user/job2/.snap)" "notes odd odd odd s" \
	"each volume has it once"
refused "cannot cover the volumes below" "a rollback is refused" claudefs snapshot restore --force $user s
refused "has snapshots" "so is a removal" as 1001 claudefs rm -r $user
try "the snapshot is deleted" claudefs snapshot rm b/scratch s
like "$(claudefs snapshot create b above 2>&1)" "^[^"$'\n'"]*need snapshots of their own.*/.snap/above" \
	"a snapshot above the tree first says what it lacks"
claudefs snapshot rm b above
try "a job is cloned" claudefs clone $user/job1 $user/copy
is "$(shard_of $user/copy)" 1 "as a volume on the job's shard"
refused "same shard" "a clone into a job of another shard is refused" claudefs clone $user/job2/sub $user/job1/other
commands_end
