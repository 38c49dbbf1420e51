#!/bin/bash
# Without a server, even a mount's first df shows the cluster's size. It repeats the last answer,
# but never another directory's.
# lane: gate
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_start
cluster_mount a
server=$(cluster_pid server)
suspend_pid "$server"
blocks=$(stat -f -c %b a)
kill -CONT "$server"
try "the first df needs no server" test "$blocks" -gt 0

mkdir a/{limited,other}
try "a directory has a quota" claudefs quota set a/limited --bytes 4M
limit=$(stat -f -c %b a/limited)
exec {other}<a/other
sleep 1
suspend_pid "$server"
is "$(stat -f -c %b a)" "$blocks" "a later one needs no server"
(sleep 2 && kill -CONT "$server") &
try "one for another directory waits for its own size" \
	test "$(stat -f -c %b "/proc/$$/fd/$other")" -gt "$limit"
wait $!
exec {other}<&-
cluster_end
done_testing
