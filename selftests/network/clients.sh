#!/bin/bash
# Clients cannot reach a follower or the leader, their path to one is slow, or their own port drops
# jumbo frames, while verifying writers work.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/failures/gray.sh"

command -v nft >/dev/null || skip_all "this needs nftables"
unreachable() { echo "[12] client.s., among them .* cannot reach server .*$NETNS_NET.$1:9510"; } # SERVER

NETNS_SERVERS+=(4)
GRAY_ADMIN=4
gray_begin jumbo
gray_load
sleep 20 # a server that has just started is excused

server=$(netns_pick follower)
netns_drop $NETNS_CLIENT "$server"
gray_names "clients cannot reach a follower" "$(unreachable "$server")"
load_advances 1 "... writers go on" 0 1
sleep 40
try "... the warning lasts as long as the fault" gray_says "$(unreachable "$server")"
gray_recovers "... the link is mended"
before=$(gray_bytes_to "$server")
dd if=/dev/zero of=a/again bs=1M count=128 conv=fsync status=none
try "... new data goes to the server again at once" test $(($(gray_bytes_to "$server") - before)) -gt $((16 << 20))
rm a/again

server=$(netns_pick leader)
netns_drop $NETNS_CLIENT "$server"
gray_survives "clients cannot reach the leader" "$(unreachable "$server")"

server=$(netns_pick follower)
gray_path_rate "$server" 2mbit
(until [ -e mended ]; do dd if=/dev/zero of=a/bulk bs=1M count=8 conv=fsync status=none || exit; done) &
bulk=$!
cleanup touch "$T_DIR/mended"
gray_survives "the clients' path to a follower is slow" "get slow answers from server .*$NETNS_NET.$server:9510"
touch mended
wait "$bulk"
is $? 0 "... a bulk writer gets no error"

gray_drop $NETNS_CLIENT "meta length > 1500"
gray_names "the clients' port drops jumbo frames" "the network link of client .* no large ones"
lacks "... no server is blamed" "server " cat health
like "$(cat client-a.log client-b.log)" "check this machine's MTU" "... the client's log says so too"
gray_recovers "... the port is mended"
load_advances 1 "... writers go on" 0 1
gray_end
