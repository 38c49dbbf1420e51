#!/bin/bash
# named.sh [MIB [ROUNDS]] (`make bench-passthrough`): ordinary files on the cache's file system, on a
# mount with cache=cto and on one without passthrough. Prints medians. For root.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ "$(id -u)" = 0 ] || { echo "named.sh: needs root" >&2; exit 1; }
[ "${BENCH_NS-}" ] || BENCH_NS=1 exec unshare --mount --net --propagation private "$0" "$@"

mib=${1:-2048} rounds=${2:-3} bin=${T_BIN:-build/release/bin} server=127.0.0.1:9510
[[ $mib$rounds =~ ^[0-9]+$ ]] || { echo "usage: named.sh [MIB [ROUNDS]]" >&2; exit 2; }
dir=$(mktemp -d "$PWD/build/bench.XXXXXX")
pids=()

finish() {
	set +e
	umount "$dir/cto" "$dir/plain" 2>/dev/null
	[ ${#pids[@]} = 0 ] || { wait "${pids[@]:1}"; kill "${pids[0]}"; wait; }
	rm -rf --one-file-system "$dir"
}
trap finish EXIT

await() { # COMMAND...
	for _ in {1..100}; do
		! "$@" &>/dev/null || return 0
		sleep 0.1
	done
	echo "named.sh: gave up waiting for: $*" >&2
	return 1
}

mount_as() { # NAME OPTIONS
	mkdir "$dir/$1"
	"$bin/claudefs" mount -f -o "cachedir=$dir/cache-$1,cachesize=$((4 * mib + 1024))M,$2" \
		$server "$dir/$1" 2>"$dir/$1.log" &
	pids+=($!)
	await "$bin/claudefs" status "$dir/$1"
}

data_requests() {
	"$bin/claudefs" status --json "$dir/cto" |
		python3 -c 'import json, sys
fuse = json.load(sys.stdin)["fuse"]
print(fuse.get("read", 0) + fuse.get("write", 0))'
}

measure() { # ROW UNIT DATABENCH_ARGUMENT...
	sync -f "$dir"
	"$bin/databench" -m "$mib" -n 5000 -t 1 "${@:3}" |
		awk -v key="$1, $2\t$where" -v unit="$2" \
			'{ print key "\t" (unit == "MiB/s" ? $2 / 2^20 : $1) / $3 }' >>"$dir/results"
}

turn() {
	local file=$dir/$where/file before
	before=$(data_requests)
	measure "write(2)" MiB/s fill "$file"
	measure "cached read" MiB/s read "$file"
	measure "4 KiB random read" op/s sample "$file"
	rm "$file"
	measure "write + fsync" MiB/s write "$file"
	rm "$file"
	requests=$((requests + $(data_requests) - before))
	measure "small files written" op/s populate "$dir/$where/small"
	measure "small files read" op/s epoch "$dir/$where/small"
	rm -r "$dir/$where/small"
}

ip link set lo up
"$bin/claudefs" format --size $((8 * mib + 4096))M "$dir/store.img" >/dev/null
"$bin/claudefsd" --listen $server --target "$dir/store.img" --state-dir "$dir/state" 2>"$dir/server.log" &
pids+=($!)
await "$bin/claudefs" status $server
mkdir "$dir/local"
mount_as cto cache=cto
mount_as plain passthrough=off

places=(local cto plain) requests=0
for ((round = 0; round < rounds; round++)); do
	for i in 0 1 2; do
		where=${places[(round + i) % 3]}
		turn
	done
done

python3 - "$dir/results" <<'END'
import collections, statistics, sys
rows = collections.defaultdict(lambda: collections.defaultdict(list))
for line in open(sys.argv[1]):
    row, where, value = line.split("\t")
    rows[row][where].append(float(value))
print(f"{'':28}{'local':>10}{'cto':>10}{'plain':>10}{'cto/local':>11}{'cto/plain':>11}")
for row, values in rows.items():
    local, cto, plain = (statistics.median(values[w]) for w in ("local", "cto", "plain"))
    print(f"{row:28}{local:10,.0f}{cto:10,.0f}{plain:10,.0f}{cto / local:11.2f}{cto / plain:11.2f}")
END
echo "READ and WRITE requests for the $mib MiB file under cache=cto: $requests"
