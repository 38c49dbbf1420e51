#!/bin/bash
# A snapshot restore and the move of a volume keep to a quota that spans shards, whatever is written
# on the other shards meanwhile.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/spread.sh"

inodes() { find "$1" -mindepth 1 | wc -l; }
# DIR: tries to create files until the file `stop` exists.
keep_creating() {
	local i
	for ((i = 0; ; i++)); do
		[ ! -e stop ] || return 0
		: 2>/dev/null >"$1/late$i"
	done
}

spread_begin 3
user=b/scratch/ann
volume_for 1001 $user 0
for shard in 0 1 2; do volume_for 1001 $user/job$shard $shard; done
claudefs quota set $user --inodes 1003

# Any slice that the other shard has is too large once the restore has run.
for restored in 0 1; do
	touch $user/job$restored/{1..1000}
	claudefs snapshot create $user/job$restored s >/dev/null
	rm $user/job$restored/*
	touch $user/job2/first && rm $user/job2/first
	try "a restore on shard $restored needs the whole quota" \
		claudefs snapshot restore --force $user/job$restored s
	touch $user/job2/{1..50} 2>/dev/null
	is "$(inodes $user)" 1003 "... which no other shard can use any more"

	rm -f $user/job{$restored,2}/*
	touch $user/job2/{1..1000}
	refused "does not fit" "a restore is refused if another shard has just used the quota" \
		claudefs snapshot restore $user/job$restored/1 s
	rm $user/job2/*
	try "... and not if that has just freed it" claudefs snapshot restore $user/job$restored/1 s

	keep_creating $user/job2 &
	claudefs snapshot restore --force $user/job$restored s >/dev/null 2>&1
	touch stop && wait $! && rm stop
	try "a restore beside a writer leaves $(inodes $user) inodes" test "$(inodes $user)" -le 1003
	rm -f $user/job{$restored,2}/*
done

user=b/scratch/bob
volume_for 1001 $user 0
for job in {1..30}; do
	volume_for 1001 "$user/job$job" $((1 + job % 2))
	touch "$user/job$job"/{1..3}
done
claudefs quota set $user --inodes 120
writers=()
for dir in . job1 job2 job29 job30; do
	keep_creating "a/scratch/bob/$dir" &
	writers+=($!)
done
try "a volume whose quota is used up moves" claudefs volume move --yes --shard 1 $user
touch stop && wait "${writers[@]}"
is "$(inodes $user)" 120 "... and nothing is created in it or its jobs meanwhile"
claudefs quota set $user --inodes 130
touch $user/job2/more{1..20} 2>/dev/null
is "$(inodes $user)" 130 "only its new quota applies afterwards"
commands_end
