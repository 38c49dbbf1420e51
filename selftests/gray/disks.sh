#!/bin/bash
# A drive hangs or is slow, on the leader and on a follower, while verifying writers work.
# lane: long
# timeout: 900
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/gray/faults.sh
. "$T_TOP/selftests/gray/faults.sh"

ok_to_stop() { "$T_BIN/claudefs" node ok-to-stop "$1" "$CLUSTER_ADDR" 2>&1 || echo "exit $?"; }

gray_begin disks
gray_load

server=$(netns_pick leader)
gray_disk "$server" $GRAY_HANG
gray_names "the leader's drive hangs" "target $server of .* hangs: a request has waited"
load_advances 1 "... writers go on" 0 1
like "$(netns_pick leader)" "^[^$server]$" "... another server leads"
like "$(ok_to_stop $((server % 3 + 1)))" "do not stop.*exit 1" "... no other server may stop"
lacks "... it does not take the others for copies" "is not used" cat "claudefsd$server.log"
gray_recovers "... its late writes complete"

server=$(netns_pick follower)
gray_disk "$server" $GRAY_HANG
gray_survives "a follower's drive hangs" "target $server of .* hangs: a request has waited"

server=$(netns_pick leader)
gray_disk "$server" 200
gray_survives "the leader's drive is slow" "target $server of .* is slow: a request takes"
gray_end
