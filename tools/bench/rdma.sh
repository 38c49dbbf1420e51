#!/bin/bash
# rdma.sh [MIB]: the bulk rate of the RDMA transport beside ib_write_bw, on soft-RoCE in the VM.
# The guest's clock counts instructions, so the ratios do not depend on the host's load.
# Each program moves MIB (64) messages of 1 MiB.
set -euo pipefail
cd "$(dirname "$0")/../.."
[[ ${1-64} =~ ^[1-9][0-9]+$ ]] || { echo "usage: rdma.sh [MIB], at least 10" >&2 && exit 2; }
export T_TOP=$PWD T_BIN=${T_BIN:-$PWD/build/release/bin}
selftests/vm/machine/setup.sh qemu guest 7 >&2
exec selftests/vm/machine/boot.sh --timeout 900 --cpus 1 --icount -- \
	tools/bench/rdma_guest.sh "${1-64}"
