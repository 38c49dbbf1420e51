#!/bin/bash
# The leader's clock and a client's are wrong, and the leader's state directory hangs, while
# verifying writers work.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/failures/gray.sh"
. "$T_TOP/selftests/lib/wall_clock.sh"

leads_no_more() { [[ $(timeout 5 "$T_BIN/claudefs" status --json "$NETNS_NET.$(($1 % 3 + 1)):9510") ]] &&
	[ "$(server_status $(($1 % 3 + 1)) 's["shard"]["leader"]')$(server_status $((($1 + 1) % 3 + 1)) 's["shard"]["leader"]')" != FalseFalse ]; }
thaw() { fsfreeze -u "$T_DIR/state$1" 2>/dev/null || :; }

wall_begin
for i in 1 2 3; do
	mkdir "state$i" && truncate -s 2G "state$i.fs" && mkfs.ext4 -q "state$i.fs" || exit 1
	mount -o loop "state$i.fs" "state$i" || skip_all "this needs loop devices"
	cleanup umount "$T_DIR/state$i"
	rmdir "state$i/lost+found"
	wall_step $i 0
done
gray_begin
servers_stop
for i in 1 2 3; do
	wall_with $i server_start $i
	cleanup thaw $i
done
try "the servers run on the test's clocks" wait_for 60 servers_up
gray_load

server=$(netns_pick leader)
wall_step "$server" 3
gray_names "the leader's clock is ahead" "the clock of server .* is 3 days ahead of"
try "... another server leads" wait_for 30 leads_no_more "$server"
load_advances 1 "... writers go on" 0 1
wall_step "$server" 0
is_silent_on() { gray_health && ! grep -qE "$1" "$T_DIR/health"; }
try "... the warning ends with the fault" wait_for 60 is_silent_on "the clock of"

wall_step late -2
wall_with late cluster_mount late
gray_names "a client's clock is behind" "the clock of client .* is 2 days behind"
cluster_umount late

server=$(netns_pick leader)
fsfreeze -f "state$server"
# The state is written at checkpoints and elections only.
"$T_BIN/claudefs" meta backup "$T_DIR/backup" "$CLUSTER_ADDR" >/dev/null 2>&1 &
cleanup stop_pid $!
gray_names "the leader's state directory hangs" "$NETNS_NET.$server:9510|state directory"
load_advances 1 "... writers go on" 0 1
thaw "$server"
try "... the cluster recovers by itself" wait_for 180 gray_health
gray_end
