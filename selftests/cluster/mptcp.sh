#!/bin/bash
# A mount reaches three servers over two links with MPTCP. Either link is cut while fio writes and
# verifies: there is no error, and every connection survives. The gate cuts only the first.
# lane: gate,long
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/cluster/two_links.sh"
command -v fio >/dev/null || skip_all "no fio"

# Sockets also end without a fault: with their thread, when idle, and after a probe.
lost() { CLUSTER_ADDR=$T_DIR/$1 cluster_status 's["connections_lost"]'; } # MOUNT
has_lost() { [ "$(lost "$1")" -gt 0 ]; }
sent() { ip -j -s link show "link$1" | json_print s 's[0]["stats64"]["tx"]["bytes"]'; }
has_sent() { [ "$(sent "$1")" -ge "$2" ]; }
carries() { wait_for 60 has_sent "$1" $(($(sent "$1") + (16 << 20))); } # LINK
# A new connection has only its first path until the server has announced the other.
all_have_two_paths() {
	ss -HMniO state established | awk '!/ subflows:[1-9]/ { single = 1 } END { exit single || !NR }'
}
verify_until_stopped() { # MOUNT
	until [ -e "stop-$1" ]; do
		fio --name="$1" --directory="$1" --size=16m --rw=randwrite --bs=256k --direct=1 --end_fsync=1 \
			--verify=crc32c --verify_fatal=1 --verify_dump=0 --output="fio-$1" || return
	done
}

links_begin
for link in 1 2; do # a limit makes the scheduler use both
	tc qdisc add dev link$link root tbf rate 200mbit burst 256k latency 20ms
done
links_servers 3 "mptcp = on"
for link in 1 2; do
	cluster_mount m$link mptcp
	verify_until_stopped m$link &
	writer=$!
	try "link 1 carries data" carries 1
	try "link 2 carries data" carries 2
	[ $link = 2 ] || cluster_mount tcp nomptcp
	before=$(lost m$link)
	try "the mount has MPTCP connections, each over both links" wait_for 30 all_have_two_paths
	links_cut $link
	try "link $link is cut, and the other carries on" carries $((3 - link))
	sleep 5
	touch stop-m$link
	wait $writer
	is $? 0 "... fio verifies all it wrote"
	is "$(lost m$link)" "$before" "... and no connection was lost" || diag "$(cat client-m$link.log)"
	if [ $link = 1 ]; then
		try "... whereas a mount without MPTCP lost one" wait_for 30 has_lost tcp
		cluster_umount tcp
	fi
	links_mend $link
	cluster_umount m$link
	! in_gate || break
done
servers_stop
cluster_end
done_testing
