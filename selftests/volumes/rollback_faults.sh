#!/bin/bash
# A rollback outlives its command and its server, and Ctrl-C stops it. A stopped mount that has one of
# the files cached holds the job up meanwhile.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

commands_begin
mkdir a/outside
echo old >a/outside/held
mkdir -p a/d/sub
ln a/outside/held a/d/held
for i in $(seq 300); do echo "$i" >"a/d/sub/$i"; done
mkdir a/d/.snap/s
expected=$(describe a/d)

backups() { find a/d/.snap -maxdepth 1 -name 'before-*' | wc -l; }
start_held() { # leaves the command in $restore
	echo new >>a/d/held
	sync a/d/held
	rm a/d/sub/*
	touch a/d/begun
	cat b/outside/held >/dev/null
	suspend_pid "$(cluster_pid b)"
	env --default-signal=INT claudefs snapshot restore a/d s --force >out 2>&1 &
	restore=$!
	try "the job has begun" wait_for 30 is_absent a/d/begun
}
release() { kill -CONT "$(cluster_pid b)"; }
is_restored() { [ "$(describe a/d 2>&1)" = "$expected" ]; }

start_held
refused "another restore is running" "a second job in the tree is refused" claudefs snapshot restore a/d/sub/1 s
kill -KILL "$restore"
wait "$restore" 2>/dev/null
claudefs snapshot restore a/d s --force >repeated 2>&1 &
restore=$!
wait_for 30 grep -q 'previous state' repeated
release
status=0
wait "$restore" || status=$?
is "$status" 0 "a repeated command follows the running job"
is "$(backups) $(cat repeated)" "1 $(cat out)" "with the first one's backup"
try "to its end" is_restored

start_held
kill -INT "$restore"
status=0
release
wait "$restore" || status=$?
is "$status" 130 "Ctrl-C ends the command"
try "a repeated one completes the rest" claudefs snapshot restore a/d s --force
try "all of it" is_restored

start_held
kill -KILL "$restore"
wait "$restore" 2>/dev/null
server=$(cluster_pid server)
kill -KILL "$server"
wait "$server" 2>/dev/null
release
cluster_restart
try "a new leader completes the job by itself" wait_for 60 is_restored
is "$(cat b/outside/held)" old "and has recalled the cached file"
commands_end
