#!/bin/bash
# A server keeps answering, whichever of its requests are in flight when its drive hangs.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/failures/gray.sh"

ROUNDS=70
delay_all() { for server in 1 2 3; do gray_disk $server "$1"; done; } # MS

gray_begin disks
gray_load
silent=''
for ((round = 1; round <= ROUNDS && ${#silent} == 0; round++)); do
	delay_all $GRAY_HANG
	sleep 0.5 # for requests to queue
	for server in 1 2 3; do
		claudefs status "$NETNS_NET.$server:9510" >/dev/null ||
			silent="server $server in round $round"
	done
	delay_all 0
	sleep 0.2
done
is "$silent" "" "every server answers during $ROUNDS hangs"
gray_end
