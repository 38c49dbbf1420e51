# shellcheck shell=bash
# netns.sh: three real servers, each in a network namespace of its own, and faults between them.
# Source it after cluster.sh and servers.sh, whose server_start and server_status it replaces.
#
#   netns_begin               skips the case where there are no namespaces, veth or bridges
#   netns_three               starts the cluster, with NETNS_COPIES (2) copies of each object
#   netns_drop FROM TO        silently drops the packets from one host to another
#   netns_fault KIND SERVER   stop, kill, hang, partition (from all), peers (from the other servers
#                             only), mute (it sends nothing), deaf (it receives nothing)
#   netns_recover KIND SERVER undoes it, and waits until the cluster is whole
#   netns_pick leader|follower
#
# Hosts 1 to 3 are the servers. Host 9 is the case's own namespace, with the bridge and the mounts.
# Packets are dropped by a neighbour entry with an unused MAC address: unlike a blackhole route, that
# gives the sender no error.
NETNS_NET=10.77.0
NETNS_CLIENT=9
NETNS_SERVERS=(1 2 3) # a case may add storage nodes before netns_begin
NETNS_RACKS=() # by server
netns_holders=()

netns_in() { # HOST COMMAND...
	local host=$1
	shift
	if [ "$host" = $NETNS_CLIENT ]; then "$@"; else nsenter -n -t "${netns_holders[host]}" "$@"; fi
}
netns_unshared() { [ "$(readlink "/proc/$1/ns/net")" != "$(readlink /proc/self/ns/net)" ]; }
netns_add() { # HOST
	unshare -n sleep infinity &
	netns_holders[$1]=$!
	cleanup stop_pid $!
	wait_for 10 netns_unshared $! &&
		ip link add "veth$1" type veth peer name eth0 netns $! &&
		ip link set "veth$1" master eth0 up &&
		netns_in "$1" ip address add "$NETNS_NET.$1/24" dev eth0 &&
		netns_in "$1" ip link set eth0 up &&
		netns_in "$1" ip link set lo up
}
netns_begin() {
	local host
	[ "$T_ISOLATED" = net ] || skip_all "this needs a network namespace of its own"
	ip link add eth0 address 02:00:00:00:00:09 type bridge 2>/dev/null || skip_all "the kernel has no bridges"
	ip address add "$NETNS_NET.$NETNS_CLIENT/24" dev eth0
	ip link set eth0 up
	for host in "${NETNS_SERVERS[@]}"; do netns_add "$host" || skip_all "the kernel has no veth devices"; done
	servers_begin
}

server_start() { # SERVER
	nsenter -n -t "${netns_holders[$1]}" "$T_BIN/claudefsd" --config "$T_DIR/$1.conf" ${T_TLS:+--tls "$T_DIR/tls/server"} \
		>>"$T_DIR/claudefsd$1.log" 2>&1 </dev/null &
	echo $! >"$T_DIR/server$1.pid"
}
server_status() { CLUSTER_ADDR=$NETNS_NET.$1:9510 cluster_status "$2" 2>/dev/null; } # SERVER EXPRESSION

netns_three() {
	local i
	for i in 1 2 3; do
		SERVERS+=("$i")
		server_format $i
		cat >"$T_DIR/$i.conf" <<-END
			[server]
			listen = $NETNS_NET.$i:9510
			state_dir = $T_DIR/state$i
			${NETNS_RACKS[i]:+rack = ${NETNS_RACKS[i]}}
			${LEASE_MS:+lease_ms = $LEASE_MS}
			[cluster]
			members = 1@$NETNS_NET.1:9510 2@$NETNS_NET.2:9510 3@$NETNS_NET.3:9510
			copies = ${NETNS_COPIES:-2}
			[target.0]
			path = $T_DIR/$i.img
		END
		server_start $i
	done
	# shellcheck disable=SC2034 # cluster.sh's
	CLUSTER_ADDR=$NETNS_NET.1:9510,$NETNS_NET.2:9510,$NETNS_NET.3:9510
	try "three servers find each other" wait_for 60 servers_up
}

netns_pick() {
	local leader
	wait_for 60 netns_one_leader || return
	if [ "$1" = leader ]; then echo "$leader"; else echo $((leader % 3 + 1)); fi
}
netns_one_leader() { leader=$(servers_leader) && [[ $leader == [123] ]]; } # sets the caller's `leader`

netns_drop() { netns_in "$1" ip neighbour replace "$NETNS_NET.$2" lladdr 02:00:00:00:00:ff nud permanent dev eth0; }
netns_heal() {
	local host
	for host in "${NETNS_SERVERS[@]}" $NETNS_CLIENT; do netns_in "$host" ip neighbour flush dev eth0 nud all; done
}

netns_fault() {
	local kind=$1 server=$2 host
	case $kind in
	stop) servers_stop "$server" ;;
	kill) cluster_kill9 "server$server" ;;
	hang) suspend_pid "$(cluster_pid "server$server")" ;;
	*)
		for host in "${NETNS_SERVERS[@]}" $NETNS_CLIENT; do
			[[ $host != "$server" && $kind$host != "peers$NETNS_CLIENT" ]] || continue
			[ "$kind" = deaf ] || netns_drop "$server" "$host"
			[ "$kind" = mute ] || netns_drop "$host" "$server"
		done
		;;
	esac
}
netns_outage_on_request() { # KIND HOST: begins when the file `cut` appears, and ends with `heal`
	wait_for 120 test -e cut && netns_fault "$1" "$2" && rm cut
	wait_for 120 test -e heal
	netns_heal && rm heal
}
netns_recover() {
	case $1 in
	stop | kill) server_start "$2" ;;
	hang) kill -CONT "$(cluster_pid "server$2")" ;;
	*) netns_heal ;;
	esac
	wait_for 90 servers_up
}

# A whole case: each fault hits a follower and the leader, while verifying writers work on two mounts.
# Then all servers hang at once. A third mount checks the result while a follower has the first fault.
netns_case() { # KIND...
	local kind role server i
	netns_begin
	netns_three
	cluster_mount a
	cluster_mount b
	load_start 1 a b
	for kind; do
		for role in follower leader; do
			server=$(netns_pick $role) || { not_ok "there is a leader"; exit 1; }
			netns_fault "$kind" "$server"
			load_advances 1 "writers go on: $kind, $role" 0 1
			netns_recover "$kind" "$server"
			is $? 0 "... and the cluster recovers"
		done
	done
	for i in 1 2 3; do netns_fault hang $i; done
	sleep 3
	for i in 1 2 3; do kill -CONT "$(cluster_pid "server$i")"; done
	load_advances 1 "with nowhere to fail over to, writers wait" 0 1
	try "... and the cluster recovers" wait_for 90 servers_up
	load_stop 1 0 0
	cluster_mount c
	server=$(netns_pick follower) || { not_ok "there is a leader"; exit 1; }
	netns_fault "$1" "$server"
	load_check 1 c
	netns_recover "$1" "$server"
	is $? 0 "the cluster recovers after the check"
	for i in a b c; do cluster_umount $i; done
	servers_stop
	for i in 1 2 3; do try "fsck finds nothing wrong with server $i" server_fsck $i; done
	cluster_end
	done_testing
}
