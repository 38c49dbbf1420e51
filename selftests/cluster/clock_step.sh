#!/bin/bash
# The wall clocks of three running servers step by 30 days, ahead and back, across a failover.
# Nothing expires early, expiry goes on, and timestamps are right again afterwards.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/wall_clock.sh"

servers_begin
wall_begin
step() { wall_step all "$1"; } # DAYS
start() { wall_with all server_start "$1"; }
cfs() { "$T_BIN/claudefs" "$@"; }
# The error of a new directory's time, in days.
dated() { echo $((($(stat -c %Y "$(mktemp -d -p a)") - EPOCHSECONDS + 30 * 86400 + 43200) / 86400 - 30)); }
is_empty() { ! cfs trash ls a/short | grep -q file; }
survives() { # WHEN
	touch a/short/file && rm a/short/file
	try "$1: the trash goes on expiring" wait_for 60 is_empty
	like "$(cfs trash ls a/long)" file "$1: the 7-day trash is kept"
	like "$(cfs health "$CLUSTER_ADDR")" "in maintenance until" "$1: so is a maintenance"
}

step 0
servers_three
servers_stop
for i in 1 2 3; do start $i; done
try "the servers run on the test's clock" wait_for 60 servers_up
cluster_mount a
for volume in long:7d short:2s; do
	cfs volume create "a/${volume%:*}"
	cfs trash on "a/${volume%:*}" --keep "${volume#*:}"
done
touch a/long/file && rm a/long/file
try "a maintenance begins" cfs node maintenance 1 on "$CLUSTER_ADDR"

step 30
is "$(dated)" 30 "timestamps follow the clock ahead"
cfs volume create a/ahead
survives "30 days ahead"
step -30
is "$(dated)" -30 "and back"
survives "30 days behind"

leader=$(servers_leader)
servers_stop "$leader"
step 0
start "$leader"
try "all servers are back" wait_for 60 servers_up
is "$(dated)" 0 "timestamps are right again"
survives "after a failover"
no_clock_warning() { [[ $(cfs health "$CLUSTER_ADDR") != *clock* ]]; }
try "no warning about a clock remains" wait_for 30 no_clock_warning
newest() { cfs events --since "$1" "$CLUSTER_ADDR" | grep -oP 'volume create / \K[a-z]+' | xargs; }
is "$(newest "$(date -d tomorrow +%F)")" "" "an event with a future date does not match a later --since"
is "$(newest 1h)" "long short ahead" "but it matches with the event before it"

cluster_umount a
servers_stop
try "the state is consistent" server_fsck 1
done_testing
