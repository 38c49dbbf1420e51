#!/bin/bash
# metadata_scale.sh [-n FILES] [-c CLIENTS]: the metadata targets for 10 million files and 1,000 clients.
#
# Fills one server, the first and last tenth through a mount, and measures create and lookup rates at
# FILES / 10 and at FILES. Lookups come from a fresh mount, in random order over the newest tenth.
set -euo pipefail
cd "$(dirname "$0")/../.."
files=10000000 clients=1000 threads=8
usage() { sed -n '2s/^# //p' "$0" >&2; exit 2; }
while getopts n:c: o; do
	case $o in
	n) files=$OPTARG ;;
	c) clients=$OPTARG ;;
	*) usage ;;
	esac
done
[[ $files =~ ^[1-9][0-9]{3,9}$ && $clients =~ ^[1-9][0-9]{0,3}$ ]] || usage
[ "$(id -u)" = 0 ] || { echo "bench: needs root (mounts)" >&2; exit 1; }
[ "${BENCH_NS-}" ] || BENCH_NS=1 exec unshare -m -n --propagation private tools/bench/metadata_scale.sh "$@"

bin=${T_BIN:-build/release/bin}
dir=$(mktemp -d "$PWD/build/metadata_scale.XXXXXX")
addr=127.0.0.1:9573 server='' client='' holders=()
end() { [ $# = 0 ] || { kill "$@" || true; wait "$@" || true; } 2>/dev/null; }
unmount() {
	[ "$client" ] || return 0
	umount "$dir/mnt" || end "$client"
	wait "$client" || true
	client=''
}
trap 'unmount; end "${holders[@]}"; end ${server:+"$server"}; rm -rf --one-file-system "$dir"' EXIT
trap 'exit 130' INT TERM

await() { # PID LOG COMMAND...: until COMMAND succeeds, for 10 minutes at most
	local pid=$1 log=$2 limit=$((SECONDS + 600))
	shift 2
	until "$@" >/dev/null 2>&1; do
		if ! kill -0 "$pid" 2>/dev/null || [ "$SECONDS" -gt "$limit" ]; then
			echo "bench: ${log##*/}: $(tail -n 1 "$log")" >&2
			exit 1
		fi
		sleep 0.02
	done
}
serving() { "$bin/claudefs" status --json "$addr" | grep '"state": *"serving"'; }
start() {
	"$bin/claudefsd" --listen "$addr" --target "$dir/store.img" --state-dir "$dir/state" >>"$dir/server.log" 2>&1 &
	server=$!
	await "$server" "$dir/server.log" serving
}
remount() { # [OPTION]
	unmount
	"$bin/claudefs" mount -f -o "cachedir=$dir/cache,cachesize=256M${1:+,$1}" "$addr" "$dir/mnt" >"$dir/client.log" 2>&1 &
	client=$!
	await "$client" "$dir/client.log" mountpoint -q "$dir/mnt"
}
rate() { # TREE PHASES FILES: operations per second of the last phase
	"$bin/mdbench" -d "$dir/mnt/$1" -t "$threads" -n $(($3 / threads)) -p "$2" | awk 'END {print $4}'
}
fill() { remount nowsync; rate "$1" mkdir,create "$2" >/dev/null; }
measure() { # TREE: sets $create and $lookup
	remount
	create=$(rate "$1.probe" mkdir,create $((files / 100)))
	remount
	lookup=$(rate "$1" statcold $((files / 10)))
	unmount
}
row() { # NAME FORMULA COMPARISON LIMIT
	awk -v name="$1" "BEGIN {v = $2; printf \"%-62s %8.2f  $3 %-4s %s\n\", name, v, $4, (v $3 $4) ? \"met\" : \"missed\"}"
}
anon_kib() { awk '$1 == "RssAnon:" {print $2}' "/proc/$server/status"; }

ip link set lo up
ulimit -n "$(ulimit -Hn)"
mkdir "$dir"/{mnt,cache,state}
"$bin/claudefs" format --size 64G "$dir/store.img" >/dev/null
echo "machine: $(nproc) CPUs, kernel $(uname -r), load $(cut -d' ' -f1-3 /proc/loadavg)"
start

before=$(anon_kib)
for ((left = clients; left > 0; left -= 16)); do
	mkdir "$dir/held$left"
	"$bin/sessionbench" "$bin/../lib/libclaudefs.so.1" "$addr" "$dir/held$left" $((left < 16 ? left : 16)) >"$dir/held$left.log" 2>&1 &
	holders+=($!)
	await $! "$dir/held$left.log" grep -q ready "$dir/held$left.log"
done
row "server memory per idle client with $clients, MiB" "($(anon_kib) - $before) / 1024 / $clients" '<=' 1
end "${holders[@]}"
holders=()

fill first $((files / 10))
measure first
small_create=$create small_lookup=$lookup
"$bin/populate" "$addr" middle $((files * 8 / 10))
fill last $((files / 10))
measure last
row "create, $create/s at $files files to $small_create/s" "$create / $small_create" '>=' 0.7
row "lookup, $lookup/s at $files files to $small_lookup/s" "$lookup / $small_lookup" '>=' 0.7

kill -9 "$server"
wait "$server" 2>/dev/null || true
began=$EPOCHREALTIME
start
row "restart after kill -9 with $files files, s" "$EPOCHREALTIME - $began" '<=' 10
