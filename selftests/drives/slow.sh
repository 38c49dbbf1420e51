#!/bin/bash
# A drive hangs or is slow, on the leader and on a follower, while verifying writers work.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/failures/gray.sh"

ok_to_stop() { "$T_BIN/claudefs" node ok-to-stop "$1" "$CLUSTER_ADDR" 2>&1 || echo "exit $?"; }

gray_begin disks
gray_load

server=$(netns_pick leader)
gray_disk "$server" $GRAY_HANG
gray_names "the leader's drive hangs" "target $server of .* hangs: a request has waited"
load_advances 1 "... writers go on" 0 1
like "$(netns_pick leader)" "^[^$server]$" "... another server leads"
like "$(ok_to_stop $((server % 3 + 1)))" "do not stop.*exit 1" "... no other server may stop"
like "$(CLUSTER_ADDR=$NETNS_NET.$server:9510 ok_to_stop $((server % 3 + 1)))" "do not stop.*(quorum|replica|journal).*exit 1" \
	"... also if the hung server is asked"
lacks "... it does not take the others for copies" "is not used" cat "claudefsd$server.log"
gray_recovers "... its late writes complete"

server=$(netns_pick follower)
gray_disk "$server" $GRAY_HANG
gray_survives "a follower's drive hangs" "target $server of .* hangs: a request has waited"

server=$(netns_pick leader)
gray_disk "$server" 200
gray_survives "the leader's drive is slow" "target $server of .* is slow: a request takes"

stutter() { # SERVER
	while [ -e stutters ]; do
		gray_disk "$1" $GRAY_HANG && sleep 3
		gray_disk "$1" 0 && sleep 2
	done
}
server=$(netns_pick leader)
touch stutters
cleanup rm -f "$T_DIR/stutters"
stutter "$server" &
gray_names "the leader's drive hangs 3 s of every 5 s" "target $server of .* (stalls repeatedly|is slow)"
load_advances 1 "... writers go on" 0 1
like "$(netns_pick leader)" "^[^$server]$" "... another server leads"
rm stutters
wait $!
gray_recovers "... it works again"

server=$(netns_pick leader)
for i in 1 2 3; do [ $i = "$server" ] || gray_disk $i $GRAY_HANG; done
gray_names "both followers' drives hang" "hangs: a request has waited"
like "$(ok_to_stop "$server")" "do not stop.*see claudefs health.*exit 1" "... ok-to-stop refuses, and says why"
gray_recovers "... they work again"
gray_end
