#!/bin/bash
# rdma_guest.sh MIB: runs in the guest; see rdma.sh.
set -euo pipefail
. "$T_TOP/selftests/lib/vm_guest.sh"
. "$T_TOP/selftests/lib/rdma_guest.sh"
count=$1 depth=8 port=18515 target=0.85
rdma_start

# perftest polls for completions. At idle priority, that takes no time from soft-RoCE's worker.
# With automatic groups, the priority would count only within this session.
echo 0 >/proc/sys/kernel/sched_autogroup_enabled
perftest() { # PROGRAM: prints MiB/s
	local command=(chrt --idle 0 "$1" -d rxe0 -x 1 -p "$port" -F -s 1048576 -n "$count" -t "$depth")
	"${command[@]}" >/dev/null &
	for _ in {1..100}; do
		[ -z "$(ss -Hltn "sport = $port")" ] || break
		sleep 0.1
	done
	"${command[@]}" 127.0.0.1 | awk '$1 == 1048576 {print $4}'
	wait $!
}
row() { # WHAT RATE REFERENCE
	awk -v what="$1" -v rate="$2" -v reference="$3" -v target=$target 'BEGIN {
		printf "%-42s %8.1f MiB/s  ib_write_bw %8.1f MiB/s  ratio %.2f  target %.2f  %s\n", what,
			rate, reference, rate / reference, target, (rate / reference >= target ? "met" : "MISSED")
	}'
}

reference=$(perftest ib_write_bw)
rates=$("$T_BIN/rdma_rate" "$RDMA_HOST" "$count" "$depth")
row "RDMA bulk from the server (RDMA WRITE)" "${rates% *}" "$reference"
row "RDMA bulk to the server (RDMA READ)" "${rates#* }" "$reference"
