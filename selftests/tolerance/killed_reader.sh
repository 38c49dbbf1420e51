#!/bin/bash
# The read-ahead of a killed reader ends in an outage of storage, and so blocks no other call. A
# reader that needs the same pages keeps waiting.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"

is_blocked() { grep -q '^State:.D' "/proc/$1/status"; } # PID
start_reader() { # FILE: sets `reader`
	cmp data "$1" &
	reader=$!
	try "a reader waits for $1" wait_for 30 is_blocked $reader
}
kill_reader() { kill -KILL "$1" && wait "$1" 2>/dev/null; } # PID

nodes_separate "copies = 2" 4 5
head -c 1M /dev/urandom >data
cluster_mount a
for file in overwritten shared; do cp data "a/$file"; done
cluster_umount a
cluster_mount a
servers_stop 4 5

start_reader a/overwritten
kill_reader $reader
dd if=/dev/zero of=a/overwritten bs="$(getconf PAGESIZE)" count=1 conv=notrunc status=none &
writer=$!
start_reader a/shared
first=$reader
start_reader a/shared
kill_reader $first
try "a write to the killed reader's pages needs no target" wait_for 30 tap_gone $writer
sleep 3 # the client looks at its callers once a second
try "the other reader still waits" kill -0 $reader

for i in 4 5; do server_start $i; done
wait $reader
is $? 0 "... and gets the data"
wait $writer
is $? 0 "the write has succeeded"
cluster_umount a
servers_stop
cluster_end
done_testing
