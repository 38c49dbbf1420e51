#!/bin/bash
# While data only moves, ok-to-stop approves any one server, and the data stays readable.
# lane: long
# parallel: yes
# timeout: 240
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"

SERVER_LINES=$'drive_rate = 4M\nbackground_rate = 4M'
SERVER_SIZE=512M racks_found a a a
racks_fill 50
nodes_sums a >sums
while dd if=/dev/zero of=a/busy bs=256k count=1 oflag=dsync status=none && [ ! -e stop ]; do
	sleep 0.1 # The rates apply only while clients are active.
done &
writer=$!
SERVER_SIZE=1G nodes_add_storage 4 $'rack = a\n'"$SERVER_LINES"
racks_expect "data moves" 'h["state"] == "healthy" and h["recovery"]["remaining"]'
for i in 1 2 3 4; do try "server $i may stop" node ok-to-stop $i; done
try "data still moves" racks_holds 'h["recovery"]["remaining"]'
touch stop
wait "$writer"
servers_stop 3
nodes_verify "all data is readable without one"
like "$(node ok-to-stop 4)" "do not stop" "a second one must not stop"
server_start 3
health_expect healthy 0 1
racks_end
