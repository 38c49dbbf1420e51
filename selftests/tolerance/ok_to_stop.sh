#!/bin/bash
# A storage node can reach only the leader, which therefore must not be stopped.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/failures/gray.sh"
ok_to_stop() { "$T_BIN/claudefs" node ok-to-stop "$1" "$CLUSTER_ADDR" 2>&1 || echo "exit $?"; }
add_storage() { "$T_BIN/claudefs" node add "$NETNS_NET.4:9510" "$CLUSTER_ADDR" 2>/dev/null; }
has_two_cuts() { gray_says "the link (between|from)" && [ "$(grep -c "the link " health)" -ge 2 ]; }

NETNS_SERVERS+=(4)
gray_begin
SERVERS+=(4)
server_format 4
printf '[server]\nlisten = %s\nstate_dir = %s\nrole = storage\n[cluster]\njoin = %s\n[target.0]\npath = %s\n' \
	"$NETNS_NET.4:9510" "$T_DIR/state4" "${CLUSTER_ADDR//,/ }" "$T_DIR/4.img" >4.conf
server_start 4
try "a storage node is added" wait_for 30 add_storage
try "the cluster is healthy" wait_for 60 gray_is_well

leader=$(netns_pick leader)
try "the leader may stop, once the groups have moved" wait_for 60 "$T_BIN/claudefs" node ok-to-stop "$leader" "$CLUSTER_ADDR"
for i in 1 2 3; do [ $i = "$leader" ] || netns_drop 4 $i; done
try "health names the cuts between the storage node and both followers" wait_for 30 has_two_cuts
like "$(ok_to_stop "$leader")" "do not stop.*a link that.*exit 1" "now it may not"
gray_recovers "the links are mended"

follower=$((leader % 3 + 1))
for i in 1 2 3; do [ $i = "$follower" ] || netns_drop "$i" "$follower"; done
lacks_quorum() { "$T_BIN/claudefs" health "$NETNS_NET.$follower:9510" | grep "no quorum"; }
try "a follower that is cut off has no quorum" wait_for 30 lacks_quorum
has_noticed() { "$T_BIN/claudefs" health "$NETNS_NET.$1:9510" | grep -E "^health +(degraded|unknown)"; }
for i in 1 2 3; do [ $i = "$follower" ] || try "server $i notices it" wait_for 30 has_noticed $i; done
like "$("$T_BIN/claudefs" health "$NETNS_NET.$follower:9510,$CLUSTER_ADDR")" "^health +(degraded|unknown)" \
	"given several servers, health asks one that has"
gray_recovers "the follower is back"
servers_stop
cluster_end
done_testing
