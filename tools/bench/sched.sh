#!/bin/bash
# sched.sh [OPTION of schedbench...]: request latency and bulk throughput under the server's
# scheduler, relative to the default one. It runs in the VM, whose clock counts instructions.
set -euo pipefail
cd "$(dirname "$0")/../.."
exec selftests/vm/machine/boot.sh --timeout 900 --icount -- \
	"${T_BIN:-$PWD/build/release/bin}/schedbench" \
	--rounds 3 --seconds 2 --period-us 5000 --work-us 500 --check "$@"
