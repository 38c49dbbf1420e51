#!/bin/bash
# What a user keeps in snapshots and in the trash is bounded, visible and freed on all shards.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/spread.sh"
ANN=b/scratch/ann
MIB=1048576

new_job() { # NUMBER: with a result of 3 MiB
	volume_for 1001 "$ANN/job$1" $(($1 % 3))
	as 1001 dd if=/dev/urandom of="$ANN/job$1/result" bs=1M count=3 iflag=fullblock conv=fsync \
		status=none
}
total_is() { [ "$(total "$1" $ANN)" = "$2" ]; } # KEY VALUE
listed() { claudefs quota ls --json b/scratch | json "j['quotas'][0]['$1']"; }
files_in_trash() {
	claudefs trash ls --json b/scratch |
		json "' '.join(sorted(e['path'].split('/')[-2] for e in j['entries'] if e['type'] == 'file'))"
}

spread_begin 3
volume_for 1001 $ANN 0
claudefs quota set $ANN --bytes 4M

taken=
for job in 0 1 2 3; do
	new_job $job
	! as 1001 mkdir "$ANN/job$job/.snap/done" 2>/dev/null || taken+=$job
	rm "$ANN/job$job/result"
	wait_for 30 total_is snapshot_bytes $((${#taken} * 3 * MIB))
done
is "$taken" 01 "snapshots end at twice the quota, on all shards together"
is "$(listed snapshot_bytes)" $((6 * MIB)) "quota ls shows what they hold"
rmdir $ANN/job{0,1}/.snap/done
wait_for 30 rmdir $ANN/job0
wait_for 30 rmdir $ANN/job1
rmdir $ANN/job{2,3}

claudefs trash on b
for job in 3 4 5 6 7 8; do
	new_job $job
	as 1001 rm -r "$ANN/job$job"
done
try "the trash of removed jobs shrinks to twice the quota" wait_for 60 total_is trash_bytes $((6 * MIB))
is "$(files_in_trash)" "job7 job8" "the newest stay, and are listed from above"
is "$(listed trash_bytes)" $((6 * MIB)) "quota ls shows them"
try "the user empties the trash" as 1001 claudefs trash empty $ANN
is "$(files_in_trash)$(total trash_entries $ANN)" 0 "nothing is left"

new_job 1
fails "a clone that does not fit is refused" "quota" as 1001 claudefs clone $ANN/job{1,9}
is "$(ls -A $ANN) $(total trash_entries $ANN)" "job1 0" "and leaves nothing, not even in the trash"

as 1001 sh -c "touch $ANN/unwanted && rm $ANN/unwanted"
as 1001 touch $ANN/job1/notes
as 1001 rm -r $ANN/job1
as 1001 claudefs trash restore $ANN/job1/notes >/dev/null
try "an unfinished restore of a job is repeated" as 1001 claudefs trash restore $ANN
is "$(find $ANN -type f -printf '%f\n' | sort | xargs)" "notes result" "it restores no older removal"

rm $ANN/job1/result
mkdir $ANN/job1/.snap/later
claudefs trash empty $ANN >/dev/null
# The files of a shard are freed in order, so the later one shows when the first has gone.
head -c 1M /dev/urandom >$ANN/job1/kept
mkdir $ANN/job1/.snap/last
rm $ANN/job1/kept
claudefs trash empty $ANN >/dev/null
try "a snapshot keeps only what was not yet in the trash" wait_for 30 total_is snapshot_bytes $MIB

last_name() { # DIR: of a file with many, after claudefs rm -r
	echo linked >"$1/0"
	for name in {1..40}; do ln "$1/0" "$1/$name"; done
	claudefs rm -r "$1" >/dev/null
	claudefs trash ls --json "$1" | json "[e['path'].split('/')[-1] for e in j['entries'] if e['bytes']]"
}
mkdir b/plain $ANN/linked
is "$(last_name $ANN/linked)" "$(last_name b/plain)" "a job's links are removed in the usual order"

BOB=b/scratch/bob
in_trash() { # UID
	as "$1" claudefs trash ls --json $BOB | json "' '.join(sorted(e['path'][14:] for e in j['entries']))"
}
volume_for 1002 $BOB 1
for shard in 1 2; do
	volume_for 1002 $BOB/job $shard
	install -o 1003 /dev/null $BOB/job/guest
	rm -r $BOB/job
	is "$(in_trash 1003)" job/guest "shard $shard: a user sees his file in another's removed job"
	as 1002 claudefs trash empty $BOB >/dev/null
	is "$(in_trash 0) $(total trash_entries $BOB)" "job/guest 1" "it alone stays when the owner empties"
	as 1003 claudefs trash empty $BOB >/dev/null
	is "$(in_trash 0)$(total trash_entries $BOB)" 0 "the user can delete it"

	for remove in "rm -r" "claudefs rm -r"; do
		volume_for 1002 $BOB/job $shard
		echo old | tee $BOB/job/{old,new} >/dev/null
		rm $BOB/job/old
		claudefs trash off $BOB >/dev/null
		# shellcheck disable=SC2086 # the command has several words
		try "shard $shard: $remove of a job with entries, after trash off" $remove $BOB/job
		is "$(in_trash 0) $(total trash_entries $BOB)" "job/old 1" "its entries stay, and no others"
		claudefs trash on $BOB >/dev/null
		claudefs trash empty $BOB >/dev/null
	done
done
commands_end
