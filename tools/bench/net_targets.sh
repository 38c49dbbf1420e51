#!/bin/bash
# net_targets.sh (`make bench-net`): measures the network against its targets. Each part but `rdma`
# is a script in net.d, and runs in namespaces of its own.
set -euo pipefail
cd "$(dirname "$0")/../.."
name=net all=(tcp tls mptcp rdma)
# shellcheck source=tools/bench/targets_lib.sh
. tools/bench/targets_lib.sh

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

# shellcheck disable=SC2317 # run_parts calls it
run_part() { if [ "$1" = rdma ]; then tools/bench/rdma.sh; else isolated "$1"; fi; }

choose_parts "$@"
run_parts run_part
