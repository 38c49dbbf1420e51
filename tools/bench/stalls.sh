#!/bin/bash
# stalls.sh [ROUNDS [REGEX]]: how long a writer stalls when one of three servers fails (two copies).
# The writer loops over create, a 1 MiB write and fsync; a second mount is idle. Prints, for each
# scenario that matches REGEX, the median over ROUNDS (3) of the longest iteration, and the target.
# Needs root. Servers and mounts run in namespaces that end with the script.
set -u
cd "$(dirname "$0")/../.." || exit 1
rounds=${1:-3} only=${2:-.}
[[ $rounds =~ ^[1-9][0-9]*$ ]] || { echo "usage: stalls.sh [ROUNDS [REGEX]]" >&2; exit 2; }
[ "$(id -u)" = 0 ] || { echo "stalls.sh: needs root (namespaces)" >&2; exit 1; }
if [ -z "${BENCH_NS-}" ]; then
	T_DIR=$(mktemp -d "$PWD/build/bench.XXXXXX") || exit 1
	trap '[ "${KEEP-}" ] || rm -rf --one-file-system "$T_DIR"' EXIT
	BENCH_NS=1 T_DIR=$T_DIR unshare -m -n -p -f --mount-proc --kill-child tools/bench/stalls.sh "$@" 3>&1 >"$T_DIR/log" 2>&1 && exit
	tail -n 20 "$T_DIR/log" >&2
	exit 1
fi

T_TOP=$PWD T_BIN=${T_BIN:-$PWD/build/release/bin} T_ISOLATED=net T_LANE=long
# shellcheck source=selftests/lib/tap.sh
. selftests/lib/tap.sh
# shellcheck source=selftests/lib/cluster.sh
. selftests/lib/cluster.sh
# shellcheck source=selftests/lib/servers.sh
. selftests/lib/servers.sh
# shellcheck source=selftests/lib/netns.sh
. selftests/lib/netns.sh

# Prints the longest iteration in seconds. Runs until 3 s after the file `faulted` appears, and then
# for 20 more iterations. The pauses bound the garbage that it leaves.
writer() {
	python3 - "$T_DIR" <<-'END'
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
		print(f"{longest:.2f}")
	END
}

scenario() { # KIND ROLE TARGET
	local i server pid
	[[ "$1 $2" =~ $only ]] || return 0
	: >"$T_DIR/stalls"
	for ((i = 0; i < rounds; i++)); do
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
	printf '%-10s %-9s %8s %8s\n' "$1" "$2" "$(sort -n "$T_DIR/stalls" | sed -n "$((rounds / 2 + 1))p")" "$3" >&3
}

netns_begin
netns_three
cluster_mount a
cluster_mount idle
printf '%-10s %-9s %8s %8s\n' fault server 'stall s' 'target s' >&3
scenario stop follower 0.5
scenario stop leader 0.5
for kind in kill hang partition; do
	scenario $kind follower 2
	scenario $kind leader 4
done
scenario peers leader 4
cluster_umount a
cluster_umount idle
servers_stop
done_testing
