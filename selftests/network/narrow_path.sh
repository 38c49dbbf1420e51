#!/bin/bash
# Every server has a replica, so a writer must wait for the server behind a narrow path. Health names
# that path although the client abandons no request.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/failures/gray.sh"

NETNS_SERVERS+=(4)
NETNS_COPIES=3
GRAY_ADMIN=4
gray_begin jumbo
gray_load
sleep 20 # a server that has just started is excused

(until [ -e ended ]; do dd if=/dev/zero of=a/bulk bs=1M count=8 conv=fsync status=none || exit; done) &
bulk=$!
cleanup touch "$T_DIR/ended"

server=$(netns_pick follower)
gray_path_rate "$server" 2mbit
gray_names "a narrow path to a server that every write needs" \
	"get slow answers from server .*$NETNS_NET.$server:9510"
lacks "... the client's own link is not blamed" "link of client" cat health
gray_recovers "... the path is mended"

# Probes time out in this queue whenever it holds more than a second of data.
server=$(netns_pick follower)
gray_path_rate "$server" 2mbit 8m
gray_names "a narrow path with a long queue" "client.s., among them .* server .*$NETNS_NET.$server:9510"
gray_recovers "... the path is mended"

touch ended
wait "$bulk"
is $? 0 "a bulk writer gets no error"
gray_end
