#!/bin/bash
# cluster_targets.sh (`make bench-cluster`): measures a cluster against its targets. Each part is a
# script in cluster.d, and runs in namespaces of its own. docs/reference/benchmarks.md describes the method.
set -euo pipefail
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin
cd "$(dirname "$0")/../.."
export T_TOP=$PWD T_BIN=${T_BIN:-$PWD/build/release/bin}
all=(stalls gray latency write space moved messages scale sched)

usage() {
	cat <<-END
		usage: make bench-cluster [ARGS="PART..."]
		  stalls    writer stalls when a server fails
		  gray      throughput with a slow or hung drive or link
		  latency   metadata p99 under bulk writes
		  write     sequential writes: beside CephFS if it is installed, and erasure-coded
		  space     space under random overwrites
		  moved     data moved by adding a node
		  messages  messages per operation, in the simulator
		  scale     10 million files and 1,000 clients
		  sched     the metadata threads' wait for a CPU with sched_ext, in the test VM
		Default: all. Needs root. A missed target does not affect the exit status.
		ARGS="-r ROUNDS" compares three servers with one instead, and ARGS=-s TLS with plain TCP.
	END
}

case ${1-} in
-h | --help) usage && exit ;;
-*) exec tools/bench/cluster.sh "$@" ;;
esac
[ $# != 0 ] || set -- "${all[@]}"
for part; do
	[[ $part != *' '* && " ${all[*]} " = *" $part "* ]] ||
		{ echo "bench-cluster: unknown part '$part'; see --help" >&2; exit 2; }
done
[ "$(id -u)" = 0 ] || { echo "bench-cluster: needs root (namespaces)" >&2; exit 1; }

work=$(mktemp -d "$PWD/build/bench.XXXXXX")
trap '[ "${KEEP-}" ] || rm -rf --one-file-system "$work"' EXIT
trap 'exit 130' INT TERM

isolated() { # PART: its results arrive on descriptor 3
	mkdir -p "$work/$1"
	if T_DIR=$work/$1 unshare -m -n -p -f --mount-proc --kill-child \
		"tools/bench/cluster.d/$1.sh" 3>&1 >"$work/$1.log" 2>&1; then
		rm -rf --one-file-system "${work:?}/$1"
	else
		tail -n 20 "$work/$1.log" >&2
		return 1
	fi
}

echo "$(nproc) CPUs, Linux $(uname -r), load $(cut -d' ' -f1 /proc/loadavg), $(date -u +%F)"
status=0
for part; do
	echo
	case $part in
	stalls) tools/bench/stalls.sh ;;
	messages) "$T_BIN/../selftests/fleet/fleet" --report ;;
	scale) tools/bench/metadata_scale.sh ;;
	sched) tools/bench/sched.sh ;;
	*) isolated "$part" ;;
	esac || { echo "bench-cluster: $part failed" >&2; status=1; }
done
exit $status
