#!/bin/bash
# gray.sh: the write throughput of three servers while a part of one is slow or hung, to that while
# the same server is stopped.
. "$T_TOP/tools/bench/harness/part.sh"
T_PROGS=$T_BIN/../selftests/progs
. "$T_TOP/selftests/lib/failures/gray.sh"

WINDOW=15

rate() { # prints the files per second of four writers, each of which writes and syncs 1 MiB files
	local i
	for i in 1 2 3 4; do
		(
			end=$((SECONDS + WINDOW)) n=0
			while ((SECONDS < end)); do
				write_zeros "a/$i.$((n++ % 32))" 1 && echo
			done
		) &
	done | awk -v s=$WINDOW 'END { printf "%.1f\n", NR / s }'
}

compare() { # TEXT REGEX FAULT ARGUMENT: on the leader
	local server stopped impaired since
	server=$(netns_pick leader) && servers_stop "$server" || exit 1
	stopped=$(rate)
	server_start "$server"
	wait_for 180 gray_is_well && server=$(netns_pick leader) || exit 1
	"$3" "$server" "$4"
	since=$SECONDS
	until gray_says "$2"; do
		((SECONDS < since + 60)) || exit 1
		timeout 1 dd if=/dev/zero of=a/probe bs=1M count=1 conv=fsync status=none
	done
	since=$((SECONDS - since)) impaired=$(rate)
	row "$1, named after $since s: $impaired files/s to $stopped" "$impaired" "$stopped" '>=' 0.7
	gray_mend
	wait_for 180 gray_is_well || exit 1
}

SERVER_SIZE=4G
gray_begin disks
cluster_mount a
user_dir a
compare "hung drive" hangs gray_disk $GRAY_HANG
compare "drive at 200 ms" "is slow" gray_disk 200
compare "link at 2 Mbit/s" "network link" gray_rate 2mbit
finish
