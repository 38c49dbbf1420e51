#!/bin/bash
# cluster.sh [-r ROUNDS] [-s] (`make bench-cluster`): one server beside three with two copies of each object, all on this machine, in turns: what the
# other servers cost. On machines of their own they would have CPUs and disks of their own, too, and a network between them.
# -s: beside one server with TLS instead.
set -euo pipefail
cd "$(dirname "$0")/../.."
rounds=3 other=three
while getopts r:s o; do
	case $o in
	r) rounds=$OPTARG ;;
	s) other=tls ;;
	*) sed -n '2p' "$0" >&2; exit 2 ;;
	esac
done
[ "$(id -u)" = 0 ] || { echo "bench: needs root (mounts)" >&2; exit 1; }
if [ -z "${BENCH_NS-}" ]; then BENCH_NS=1 exec unshare -m -n --propagation private "$0" "$@"; fi

bin=${T_BIN:-build/release/bin}
dir=$(mktemp -d "$PWD/build/bench.XXXXXX")
servers=()
down() {
	set +e
	umount "$dir/one" "$dir/$other" 2>/dev/null
	for s in "${servers[@]}"; do kill "$s"; wait "$s"; done 2>/dev/null
	sleep 0.5
	rm -rf --one-file-system "$dir"
}
trap down EXIT
trap 'exit 130' INT TERM

server() { # NUMBER UUID [LINE...]
	"$bin/claudefs" format --size 8G --cluster "$2" --target-id "$1" "$dir/$1.img" >"$dir/format.log"
	{
		printf '[server]\nlisten = 127.0.0.1:957%s\nstate_dir = %s\n[target.0]\npath = %s\n' "$1" "$dir/state$1" "$dir/$1.img"
		[ $# = 2 ] || printf '%s\n' "${@:3}"
	} >"$dir/$1.conf"
	"$bin/claudefsd" --config "$dir/$1.conf" 2>>"$dir/server$1.log" & servers+=($!)
}
mount_it() { # NAME SERVERS [OPTIONS]
	mkdir "$dir/$1"
	for _ in $(seq 100); do
		! "$bin/claudefs" mount "$2" "$dir/$1" -o "cachedir=$dir/cache-$1,cachesize=4G,${3-}" 2>"$dir/mount.log" || return 0
		sleep 0.2
	done
	cat "$dir/mount.log" >&2
	exit 1
}
bench() { # NAME: a row for each phase: phase-threads, rate
	local t args
	for t in 1 8; do
		"$bin/mdbench" -d "$dir/$1/$t" -t $t -n $((2000 / t)) -p mkdir,create,stat,unlink
		"$bin/mdbench" -d "$dir/$1/f$t" -t $t -n $((800 / t)) --fsync -p mkdir,write,unlink | sed 's/^write/fsync/; /^mkdir/d; /^unlink/d'
		args=(-d "$dir/$1/l$t" -t "$t" -L 512)
		"$bin/mdbench" "${args[@]}" -p seqwrite
		umount "$dir/$1"; mount_again "$1"
		"$bin/mdbench" "${args[@]}" -p seqread
		rm -rf "${dir:?}/$1/$t" "${dir:?}/$1/f$t" "${dir:?}/$1/l$t"
	done | awk '/threads/ {t = $4} !/^#/ {print $1 "-" t, $1 ~ /^seq/ ? $8 : $4}'
}
mount_again() {
	rm -rf "$dir/cache-$1"
	rmdir "$dir/$1"
	case $1 in
	one) mount_it one 127.0.0.1:9570 ;;
	three) mount_it three 127.0.0.1:9571,127.0.0.1:9572,127.0.0.1:9573 ;;
	tls) mount_it tls 127.0.0.1:9571 "tls=$dir/creds" ;;
	esac
}

ip link set lo up
server 0 "$(cat /proc/sys/kernel/random/uuid)"
uuid=$(cat /proc/sys/kernel/random/uuid)
if [ $other = tls ]; then
	"$bin/claudefs" cert init "$dir/ca"
	"$bin/claudefs" cert issue "$dir/ca" server bench "$dir/creds"
	server 1 "$uuid" '[server]' "tls = $dir/creds"
else
	for i in 1 2 3; do server $i "$uuid" '[cluster]' 'members = 1@127.0.0.1:9571 2@127.0.0.1:9572 3@127.0.0.1:9573' 'copies = 2'; done
fi
mkdir "$dir/one" "$dir/$other"
mount_again one
mount_again $other
for _ in $(seq "$rounds"); do
	bench one | sed 's/^/one /'
	bench $other | sed "s/^/$other /"
done >"$dir/rows"
echo "machine: $(nproc) CPUs, kernel $(uname -r), load $(cut -d' ' -f1-3 /proc/loadavg), $(date -u +%F); medians of $rounds rounds"
sort -k2,2 -k1,1 -k3,3n "$dir/rows" | awk -v other=$other '
	{ v[$1, $2, ++n[$1, $2]] = $3; if (!($2 in seen)) seen[$2] = 1 }
	END {
		split("mkdir create stat unlink fsync seqwrite seqread", phases)
		split("directories/s,files/s,stat/s,unlink/s,4 KiB files written and synced/s,1 MiB writes MiB/s,1 MiB reads MiB/s", names, ",")
		printf "%-38s %9s %12s %12s %7s\n", "", "threads", "one server", other, "ratio"
		for (p = 1; p <= 7; p++)
			for (t = 1; t <= 8; t += 7) {
				k = phases[p] "-" t
				a = v["one", k, int((n["one", k] + 1) / 2)]; b = v[other, k, int((n[other, k] + 1) / 2)]
				printf "%-38s %9d %12.0f %12.0f %7.2f\n", names[p], t, a, b, a ? b / a : 0
			}
	}'
