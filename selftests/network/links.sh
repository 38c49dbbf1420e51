#!/bin/bash
# A link is slow, loses packets, drops jumbo frames or fails between two servers only, while
# verifying writers work.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/failures/gray.sh"

command -v nft >/dev/null || skip_all "this needs nftables"
link_of() { echo "the network link (of|to|from) server [^;]*$NETNS_NET.$1:9510[^;]* $2"; } # SERVER SYMPTOM

gray_begin jumbo
gray_load
has_probed() { [ "$(server_status 1 'sorted(p["answers"] and p["large_us"] > 0 for p in s["peers"].values())')" = "[True, True]" ]; }
try "a server measures its links" wait_for 30 has_probed

server=$(netns_pick follower)
gray_rate "$server" 2mbit
gray_survives "a follower's link is slow" "$(link_of "$server" "(is slow|loses|passes)")"

server=$(netns_pick leader)
gray_drop "$server" "meta length > 1500"
gray_survives "the leader's port drops jumbo frames" "$(link_of "$server" "passes .*MTU")"

server=$(netns_pick follower)
gray_drop "$server" "numgen random mod 100 < 3"
gray_survives "a follower's port loses 3% of its packets" "$(link_of "$server" "(is slow|loses)")"

server=$(netns_pick leader)
netns_drop "$server" $((server % 3 + 1))
gray_survives "the leader cannot send to one follower" "the link (between|from) server .*$NETNS_NET.$server:9510"
gray_end
