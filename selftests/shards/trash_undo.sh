#!/bin/bash
# A restore undoes what a user has removed, and not what programs have deleted in passing. Removed
# volumes follow their directory, on its shard and on another.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/spread.sh"
ANN=b/scratch/ann

# DATABASE [PYTHON]: commits a row, and then runs the code in the same process.
commit() {
	python3 -c 'import os, shutil, sqlite3, sys
db = sqlite3.connect(sys.argv[1], isolation_level=None)
db.execute("create table if not exists t(a)")
db.execute("insert into t values (1)")
exec(sys.argv[2])' "$1" "${2-}"
}
files() { (cd "$1" && find . -type f -printf '%P\n' | sort | xargs); }
restored() { claudefs trash restore "$@" >/dev/null && files "${3-$1}"; }
new_job() { # NAME: sets $job
	job=$ANN/$1$shard
	volume_for 1001 "$job" "$shard"
	mkdir "$job/sub"
}

spread_begin 2
claudefs trash on b
volume_for 1001 $ANN 0

for shard in 0 1; do
	new_job two
	commit "$job/db"
	rm -r "${job:?}"/*
	rmdir "$job"
	is "$(restored "$job")" db "shard $shard: a tree that two processes removed has no journal"
	touch "$job/result"
	rm "$job/result"
	commit "$job/db"
	is "$(restored "$job")" "db result" "a commit is not the last removal"
	commit "$job/db" "shutil.rmtree('$job')"
	is "$(restored "$job")" "db result" "nor is it part of its own process's"

	new_job own
	python3 -c "import shutil; open('$job/result', 'w').close(); shutil.rmtree('$job')"
	is "$(restored "$job")" result "a new file returns with the tree that its writer has removed"

	new_job again
	echo old >"$job/both"
	touch "$job/sub/old"
	rm -r "$job"
	new_job again
	touch "$job"/{both,sub/new}
	rm "$job/sub/new" "$job/both"
	is "$(restored "$job" --to "$job.old") $(<"$job.old/both")" "both sub/old old" \
		"an old tree gets nothing of its successor"
	rm -r "$job.old"
	mv "$job" "$job.old"
	is "$(restored "$job.old")" "both sub/new" "a directory that was made again gets its own entries"

	new_job private
	rm -r "$job"
	volume_for 1001 "$job" "$shard"
	chmod 700 "$job"
	claudefs trash restore "$job" &>/dev/null
	is "$(stat -c %a "$job")" 700 "an existing directory stays private"

	for target in 0 1; do
		new_job moved$target
		make_tree "$job"
		rm "$job/sub/deep/link"
		chown -hR 1001:1001 "$job"
		chmod 775 "$job"
		setfattr -n user.note -v kept "$job"
		expected=$(describe "$job")
		rm -r "$job"
		volume_for 1001 "$job.in" $target
		try "a job is restored into one on shard $target" \
			as 1001 claudefs trash restore "$job" --to "$job.in/old"
		is "$(describe "$job.in/old") $(getfattr --only-values -n user.note "$job.in/old")" \
			"$expected kept" "with its attributes"
	done

	mkdir -p b/projects
	for remove in "rm -r" "claudefs rm -r"; do
		project=b/projects/${remove// /}$shard
		claudefs volume create --shard $shard "$project"
		make_tree "$project"
		expected=$(describe "$project")
		# shellcheck disable=SC2086 # the command has several words
		try "$remove of a volume that was made by hand, and has inherited the trash" $remove "$project"
		try "it is restored" claudefs trash restore "$project"
		is "$(describe "$project")" "$expected" "completely"
	done
	project=b/projects/own$shard
	claudefs volume create --shard $shard $project
	claudefs trash on $project --keep 30d
	touch $project/file
	refused "not empty" "a volume with a trash of its own keeps that" rm -r $project
done

links=$ANN/links
mkdir -p $links/0
touch $links/0/{1..40}
for copy in 1 2 3 4; do cp -al $links/0 $links/$copy; done
chmod 555 $links/*
chown -R 1001:1001 $links
expected=$(describe $links)
rm -r $links
as 1001 python3 -c 'import os, signal, subprocess, sys
restore = subprocess.Popen(["claudefs", "trash", "restore", sys.argv[1]], stdout=subprocess.DEVNULL)
while restore.poll() is None and not (os.path.isdir(sys.argv[2]) and os.listdir(sys.argv[2])):
    pass
restore.send_signal(signal.SIGTERM)
restore.wait()' $links $links/0
as 1001 claudefs trash restore $links &>/dev/null
is "$(describe $links)" "$expected" "an interrupted restore can be repeated"

volume_for 1001 b/scratch/bob 1
churn() { until [ -e stop ]; do mkdir b/scratch/bob/{1,2,3} && rmdir b/scratch/bob/{1,2,3}; done; }
churn &
churner=$!
is "$(for _ in {1..15}; do
	claudefs du b/scratch/bob && claudefs trash empty b/scratch/bob
done 2>&1 >/dev/null)" "" "du and trash empty work while jobs come and go"
touch stop
wait $churner

holds() { [ "$(claudefs health --json "$CLUSTER_ADDR" | json "j['volumes']['trash_entries'] $1")" = True ]; }
claudefs trash empty b >/dev/null
volume_for 1001 b/scratch/bob/job 0
touch b/scratch/bob/job/{1..50}
rm -r b/scratch/bob
try "the servers keep a removed job of a removed user" wait_for 60 holds "> 50"
fails "a user cannot lower the retention time" "not permitted" as 1001 claudefs trash on b --keep 1s
try "an administrator can" claudefs trash on b --keep 1s
try "which frees that job too" wait_for 60 holds "== 0"
commands_end
