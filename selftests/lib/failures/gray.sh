# shellcheck shell=bash
# gray.sh: three real servers in network namespaces, and parts of them that half work. Source it
# after tap.sh.
#
#   gray_begin [disks|jumbo]    starts the cluster: on drives that gray_disk controls, or with MTU 9000
#   gray_disk SERVER MS         each request to the server's drive takes that long; GRAY_HANG hangs
#   gray_rate HOST RATE         limits what the host receives, as tc spells rates
#   gray_path_rate HOST RATE [BYTES]
#                               likewise, but only what comes from the clients, with a queue that long
#   gray_drop HOST NFT-MATCH    drops the matching packets that the host receives
#   gray_bytes_to HOST          prints how much the host has received
#   gray_mend                   ends all of these faults
#   gray_load                   starts verifying writers on two mounts
#   gray_survives WHAT REGEX    results: health names the fault, writers go on, the cluster recovers
#   gray_end                    results: nothing that was acknowledged is lost, and fsck is content
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/netns.sh"
. "$T_TOP/selftests/lib/failures/slow_disk.sh"
. "$T_TOP/selftests/lib/failures/load.sh"

# shellcheck disable=SC2034 # for the cases
GRAY_HANG=1G
GRAY_ADMIN=$NETNS_CLIENT # the host that runs `health`

gray_begin() {
	cleanup slow_disk_unplug
	netns_begin
	cleanup gray_mend
	[ "${1-}" != jumbo ] || gray_wire 9000
	# shellcheck disable=SC2317 # netns_three calls it
	[ "${1-}" != disks ] || server_format() { slow_disk_format "$1"; }
	netns_three
}

gray_disk() { slow_disk_delay "$@"; }
gray_rate() { tc qdisc replace dev "veth$1" root tbf rate "$2" burst 20k latency 100ms; }
gray_path_rate() {
	tc qdisc replace dev "veth$1" root handle 1: htb
	tc class add dev "veth$1" parent 1: classid 1:1 htb rate "$2"
	tc qdisc add dev "veth$1" parent 1:1 bfifo limit "${3:-64k}"
	tc filter add dev "veth$1" parent 1: protocol ip u32 match ip src "$NETNS_NET.$NETNS_CLIENT" flowid 1:1
}
gray_bytes_to() { ip -s -j link show "veth$1" | jq '.[0].stats64.tx.bytes'; }
gray_drop() {
	netns_in "$1" nft "table inet gray { chain in { type filter hook input priority 0; iifname eth0 $2 drop; }; }"
}
# Faults of single packets need packets of the size that a wire carries.
gray_wire() { # MTU
	local host
	for host in "${NETNS_SERVERS[@]}"; do
		ip link set "veth$host" mtu "$1"
		netns_in "$host" ip link set eth0 mtu "$1" gso_max_segs 1
	done
	ip link set eth0 mtu "$1" gso_max_segs 1
}
gray_mend() {
	local host
	for host in "${NETNS_SERVERS[@]}"; do
		[ ! -e "$T_DIR/$host.delay" ] || gray_disk "$host" 0
		tc qdisc delete dev "veth$host" root
		netns_in "$host" nft delete table inet gray
	done 2>/dev/null
	nft delete table inet gray 2>/dev/null
	netns_heal
}

gray_health() { netns_in "$GRAY_ADMIN" "$T_BIN/claudefs" health "$CLUSTER_ADDR" >"$T_DIR/health" 2>&1; }
gray_says() {
	gray_health
	grep -qE "$1" "$T_DIR/health"
}
# A node with most of the disks has a standing warning about its share of the replicas.
gray_is_well() {
	gray_health &&
		! grep -qvE '^(health|objects|copies|survives) |^ .* writes: |same few nodes' "$T_DIR/health"
}
gray_names() { # WHAT REGEX
	local since=$SECONDS
	wait_for 30 gray_says "$2"
	is $? 0 "$1: health names it"
	diag "after $((SECONDS - since)) s: $(cat "$T_DIR/health")"
}
gray_recovers() { # WHAT
	local since=$SECONDS
	gray_mend
	wait_for 180 gray_is_well
	is $? 0 "$1: the cluster recovers by itself"
	diag "after $((SECONDS - since)) s: $(cat "$T_DIR/health")"
}
gray_survives() {
	gray_names "$1" "$2"
	load_advances 1 "$1: writers go on" 0 1
	gray_recovers "$1"
}

gray_load() {
	cluster_mount a
	cluster_mount b
	load_start 1 a b
	load_advances 1 "writers work" 0 1
}
gray_end() {
	local i
	load_stop 1 0 0
	cluster_mount c
	load_check 1 c
	for i in a b c; do cluster_umount $i; done
	servers_stop
	for i in 1 2 3; do try "fsck finds nothing wrong with server $i" server_fsck $i; done
	cluster_end
	done_testing
}
