#!/bin/bash
# net_targets.sh (`make bench-net`): measures the network against its targets. Each part but `rdma`
# is a script in net.d, and runs in namespaces of its own.
set -euo pipefail
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin
cd "$(dirname "$0")/../.."
export T_TOP=$PWD T_BIN=${T_BIN:-$PWD/build/release/bin} ROUNDS=${ROUNDS:-3}
all=(tcp tls mptcp rdma)

usage() {
	cat <<-END
		usage: make bench-net [ARGS="PART..."]
		  tcp    1 MiB messages on loopback, beside iperf3
		  tls    metadata and bulk data through a mount, beside plaintext
		  mptcp  writes over two rate-limited links, beside one
		  rdma   bulk data on soft-RoCE in the test VM, beside ib_write_bw
		Default: all. Needs root. A missed target does not affect the exit status.
		Figures are medians of ROUNDS (3) rounds. MIB sets the size of the files.
	END
}

case ${1-} in -h | --help) usage && exit ;; esac
[ $# != 0 ] || set -- "${all[@]}"
for part; do
	[[ $part != *' '* && " ${all[*]} " = *" $part "* ]] ||
		{ echo "bench-net: unknown part '$part'; see --help" >&2; exit 2; }
done
[ "$(id -u)" = 0 ] || { echo "bench-net: needs root (namespaces)" >&2; exit 1; }

work=$(mktemp -d "$PWD/build/bench.XXXXXX")
trap '[ "${KEEP-}" ] || rm -rf --one-file-system "$work"' EXIT
trap 'exit 130' INT TERM

isolated() { # PART: its results arrive on descriptor 3
	mkdir -p "$work/$1"
	T_DIR=$work/$1 unshare -m -n -p -f --mount-proc --kill-child \
		"tools/bench/net.d/$1.sh" 3>&1 >"$work/$1.log" 2>&1 || { tail -n 20 "$work/$1.log" >&2; return 1; }
}

echo "$(nproc) CPUs, Linux $(uname -r), load $(cut -d' ' -f1 /proc/loadavg), $(date -u +%F)"
status=0
for part; do
	echo
	case $part in
	rdma) tools/bench/rdma.sh ;;
	*) isolated "$part" ;;
	esac || { echo "bench-net: $part failed" >&2; status=1; }
done
exit $status
