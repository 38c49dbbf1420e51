#!/bin/bash
# All servers are 30 ms from a client. TCP's slow start then delays its probes, which must neither
# put the blame on its link nor hide that a path is mended.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/failures/gray.sh"

ROUTER=5
FAR_NET=10.78.0

mount_behind_router() { # NAME
	local far host
	unshare -n sleep infinity &
	far=$!
	cleanup stop_pid "$far"
	wait_for 10 netns_unshared "$far"
	netns_add $ROUTER
	"$T_BIN/wanlink" --rtt 30 "/proc/$far/ns/net" "/proc/${netns_holders[ROUTER]}/ns/net" &
	cleanup stop_pid $!
	wait_for 10 netns_in $ROUTER sh -c "ip address add $FAR_NET.1/24 dev wan0" 2>/dev/null
	netns_in $ROUTER sh -c "ip link set wan0 up && sysctl -qw net.ipv4.ip_forward=1"
	wait_for 10 nsenter -n -t "$far" ip address add $FAR_NET.2/24 dev wan0 2>/dev/null
	nsenter -n -t "$far" sh -c "ip link set wan0 up && ip route add default via $FAR_NET.1"
	for host in 1 2 3; do netns_in $host ip route add $FAR_NET.0/24 via "$NETNS_NET.$ROUTER"; done
	MOUNT_NETNS=$far cluster_mount "$1"
}

NETNS_SERVERS+=(4)
GRAY_ADMIN=4
gray_begin
mount_behind_router a
(until [ -e ended ]; do dd if=/dev/zero of=a/small bs=256k count=1 conv=fsync status=none || exit; done) &
writer=$!
cleanup touch "$T_DIR/ended"
sleep 20 # a server that has just started is excused

server=$(netns_pick follower)
netns_drop $ROUTER "$server"
gray_names "the client cannot reach a follower" "cannot reach server .*$NETNS_NET.$server:9510"
netns_in $ROUTER ip neighbour flush dev eth0 nud all
no_server_is_named() { ! gray_says "server .*:9510"; }
try "the warning ends with the fault" wait_for 30 no_server_is_named
lacks "the client's link is not blamed" "link of client" cat health
before=$(gray_bytes_to "$server")
dd if=/dev/zero of=a/large bs=1M count=32 conv=fsync status=none
try "new data goes to the server again at once" \
	test $(($(gray_bytes_to "$server") - before)) -gt $((4 << 20))

touch ended
wait "$writer"
is $? 0 "the writer gets no error"
cluster_umount a
servers_stop
done_testing
