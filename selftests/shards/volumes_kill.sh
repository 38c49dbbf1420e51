#!/bin/bash
# Two mounts create and remove automatic volumes while the server is killed: each call works once.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

commands_begin
for id in 1 2; do try "shard $id is added" claudefs shard add "$CLUSTER_ADDR"; done
try "the directory is on shard 1" claudefs volume create --shard 1 a/home
claudefs volume auto a/home

churn() { # MOUNT: keeps every fourth volume, and prints its name
	local i dir
	for ((i = 0; ; i++)); do
		dir=$1/home/$1$i
		[ ! -e stop ] || return 0
		mkdir "$dir" && echo "$1$i" >"$dir/file" || return
		if ((i % 4)); then rm -r "$dir" || return; else echo "$1$i"; fi
	done
}
kept() { cat kept-a kept-b | wc -l; }
has_kept() { [ "$(kept)" -ge "$1" ]; }
has_volumes() { [ "$(claudefs shard ls --json "$CLUSTER_ADDR" | json 'sum(s["volumes"] for s in j)')" = "$1" ]; }

touch kept-a kept-b
churn a >kept-a &
first=$!
churn b >kept-b &
second=$!
for round in {1..6}; do
	try "round $round advances" wait_for 90 has_kept $(($(kept) + 20))
	cluster_kill9 server
	cluster_restart
done
touch stop
status=0
wait $first && wait $second || status=$?
is $status 0 "no call has failed"
is "$(cat b/home/*/file 2>&1 | sort)" "$(sort kept-a kept-b)" "exactly the kept volumes exist, with their files"
try "no shard has a further root" wait_for 60 has_volumes $(($(kept) + 2))
fails "none had to be attached again" "No such file" stat b/lost+found
commands_end
