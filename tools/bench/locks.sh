#!/bin/bash
# locks.sh [SECONDS]: what locks cost: a mount that asks the server for each (-o nolocklease), one that grants them itself, and ext4, on one disk.
# fcntl(2) locks and their unlocking, and what SQLite makes of it. They take turns, five rounds; medians. Brought up in a mount namespace of its
# own, gone at the end. For root, with sqlite3.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ "$(id -u)" = 0 ] || { echo "locks.sh: needs root (mounts)" >&2; exit 1; }
[ "${BENCH_NS-}" ] || BENCH_NS=1 exec unshare -m --propagation private "$0" "$@"

bin=${T_BIN:-build/release/bin} port=9578 server='' seconds=${1:-2} rounds=5
dir=$(mktemp -d "$PWD/build/bench.XXXXXX")
down() {
	set +e
	umount "$dir/asked" "$dir/itself" "$dir/ext4" 2>/dev/null
	sleep 0.5
	if [ "$server" ]; then kill "$server" 2>/dev/null; wait "$server" 2>/dev/null; fi
	rm -rf --one-file-system "$dir"
}
trap down EXIT
trap 'exit 130' INT TERM

mkdir "$dir"/{state,asked,itself,ext4}
truncate -s 2G "$dir/ext4.img"
mkfs.ext4 -q -F "$dir/ext4.img"
mount -o loop "$dir/ext4.img" "$dir/ext4"
"$bin/claudefs" format --size 8G "$dir/store.img" >"$dir/format.log"
"$bin/claudefsd" --listen "127.0.0.1:$port" --target "$dir/store.img" --state-dir "$dir/state" --log-file "$dir/server.log" & server=$!
for _ in $(seq 100); do "$bin/claudefs" status "127.0.0.1:$port" >/dev/null 2>&1 && break; sleep 0.1; done
"$bin/claudefs" mount "127.0.0.1:$port" "$dir/asked" -o "cachedir=$dir/cache-a,nolocklease"
"$bin/claudefs" mount "127.0.0.1:$port" "$dir/itself" -o "cachedir=$dir/cache-i"

sql() { # FS WHAT: statements a second
	local db=$dir/$1/db n=1000 from statement
	case $2 in
	select) statement='SELECT n FROM c;' ;;
	*) statement='UPDATE c SET n = n + 1;' n=200 ;;
	esac
	[ -e "$db" ] || sqlite3 "$db" 'CREATE TABLE c(n); INSERT INTO c VALUES (0);'
	from=$EPOCHREALTIME
	{ [ "$2" != unsynced ] || echo 'PRAGMA synchronous=OFF;'; for ((i = 0; i < n; i++)); do echo "$statement"; done; } | sqlite3 "$db" >/dev/null
	awk -v n="$n" -v a="$from" -v b="$EPOCHREALTIME" 'BEGIN { printf "%.0f\n", n / (b - a) }'
}
measure() { # FS WHAT...
	case $2 in
	lock) "$bin/opbench" lock "$3" "$seconds" "$dir/$1" ;;
	*) sql "$1" "$2" ;;
	esac
}
median() { sort -n | sed -n "$((rounds / 2 + 1))p"; }

echo "machine: $(nproc) CPUs, kernel $(uname -r), load $(cut -d' ' -f1-3 /proc/loadavg), $(date -u +%F)"
printf '%-36s %10s %10s %10s %8s\n' "a second" "asked" "itself" ext4 "itself/asked"
row() { # TITLE WHAT...
	local title=$1 fs r
	shift
	rm -f "$dir"/r.*
	for ((r = 0; r < rounds; r++)); do
		for fs in asked itself ext4; do measure "$fs" "$@" >>"$dir/r.$fs"; done
	done
	awk -v t="$title" -v a="$(median <"$dir/r.asked")" -v i="$(median <"$dir/r.itself")" -v e="$(median <"$dir/r.ext4")" \
		'BEGIN { printf "%-36s %10s %10s %10s %8.1f\n", t, a, i, e, i / a }'
}
row "locks and unlocks, 1 thread" lock 1
row "locks and unlocks, 4 threads" lock 4
row "SQLite: SELECT" select
row "SQLite: UPDATE, synchronous=OFF" unsynced
row "SQLite: UPDATE" update
