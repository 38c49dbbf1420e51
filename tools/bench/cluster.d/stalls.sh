#!/bin/bash
# stalls.sh: how long a writer stalls when one of three servers fails (two copies).
# The writer loops over create, a 1 MiB write and fsync; a second mount is idle. Prints, for each
# scenario that matches FAULTS, the median over ROUNDS of the longest iteration, and the target.
. "$T_TOP/tools/bench/harness/part.sh"
. "$T_TOP/selftests/lib/netns.sh"

# Prints the longest iteration in milliseconds. Runs until 3 s after the file `faulted` appears, and then
# for 20 more iterations. The pauses bound the garbage that it leaves.
writer() {
	"${as_user[@]}" /usr/bin/python3 - "$T_DIR" <<-'END'
		import os, sys, time
		top, data, longest, n, end, left = sys.argv[1], os.urandom(1 << 20), 0, 0, None, 20
		while left:
		    start = time.monotonic()
		    with open(f"{top}/a/{n}", "xb", buffering=0) as f:
		        f.write(data)
		        os.fsync(f.fileno())
		    os.unlink(f"{top}/a/{n}")
		    now = time.monotonic()
		    longest, n = max(longest, now - start), n + 1
		    if not end and os.path.exists(f"{top}/faulted"):
		        end = now + 3
		    if end and now > end:
		        left -= 1
		    time.sleep(0.02)
		print(round(longest * 1000))
	END
}

scenario() { # KIND ROLE TARGET
	local i server pid
	[[ "$1 $2" =~ ${FAULTS:-.} ]] || return 0
	: >"$T_DIR/stalls"
	for ((i = 0; i < ROUNDS; i++)); do
		server=$(netns_pick "$2") || exit 1
		rm -f "$T_DIR/faulted"
		writer >>"$T_DIR/stalls" &
		pid=$!
		sleep 1
		netns_fault "$1" "$server"
		: >"$T_DIR/faulted"
		wait $pid || exit 1
		netns_recover "$1" "$server" || exit 1
		sleep 1 # the mounts fetch the new map
	done
	row "longest stall: $1, $2, s" "$(median stalls)" 1000 '<=' "$3"
}

netns_begin
netns_three
cluster_mount a
cluster_mount idle
user_dir a
scenario stop follower 0.5
scenario stop leader 0.5
for kind in kill hang partition; do
	scenario $kind follower 2
	scenario $kind leader 4
done
scenario peers leader 4
finish
