#!/bin/bash
# sched.sh [CPUS...]: how long claudefsd's metadata threads wait for a CPU on a busy machine, with
# sched = ext and off, and what the other programs get done. It boots the test VM once for each
# number of CPUs (default: 1 and 2). ROUNDS (3), DURATION (2 seconds) and KERNEL (7) can be set.
#
# With --icount, QEMU runs one CPU at a time and switches at its next timer, up to 2 ms later. A
# thread that is woken from another CPU waits for that under any scheduler. So a QEMU timer that
# the guest does not see makes all CPUs run within INTERLEAVE_US (100); 0 leaves it out.
set -euo pipefail
export LC_ALL=C
cd "$(dirname "$0")/../.."
export T_TOP=$PWD T_BIN=${T_BIN:-$PWD/build/release/bin}
: "${ROUNDS:=3}" "${DURATION:=2}" "${KERNEL:=7}" "${INTERLEAVE_US:=100}"
[ $# != 0 ] || set -- 1 2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Prints each wait in microseconds: from a wakeup or a preemption to the next switch to the thread.
# The trace's filter has let through the events of the metadata threads and of their neighbours.
waits() { # TRACE
	awk 'function field(name) {
		return match($0, " " name "=[^ ]+") ? substr($0, RSTART + length(name) + 2, RLENGTH - length(name) - 2) : ""
	}
	function is_meta(prefix) { return field(prefix "pid") == server || field(prefix "comm") == "iou-wrk-" server }
	NR == 1 { server = $1; next }
	!match($0, /[0-9]+\.[0-9]+: sched_/) { next }
	{ now = substr($0, RSTART, RLENGTH) * 1e6 }
	/ sched_wakeup: / && !(field("pid") in running) && !(field("pid") in ready) { ready[field("pid")] = now }
	/ sched_switch: / && is_meta("prev_") {
		delete running[field("prev_pid")]
		delete ready[field("prev_pid")]
		if (field("prev_state") ~ /^R/) ready[field("prev_pid")] = now
	}
	/ sched_switch: / && is_meta("next_") {
		pid = field("next_pid")
		if (pid in ready) printf "%.0f\n", now - ready[pid]
		delete ready[pid]
		running[pid]
	}' "$1"
}

percentiles() { # prints the count, p50 and p99 of its input
	sort -n | awk '{ v[NR] = $1 } END { print NR, v[int((NR + 1) / 2)], v[int((99 * NR + 99) / 100)] }'
}

median() { # MODE COLUMN
	awk -v mode="$1" -v column="$2" '$1 == mode { print $column }' "$work/rounds" | percentiles | cut -d' ' -f2
}

compare() { # TEXT COLUMN '<='|'>=' BOUND
	awk -v text="$1" -v a="$(median ext "$2")" -v b="$(median off "$2")" -v op="$3" -v bound="$4" 'BEGIN {
		printf "%-36s %8d to %8d  %5.3f  %s %-4s %s\n", text, a, b, a / b, op, bound,
			(op == "<=" ? a / b <= bound : a / b >= bound) ? "met" : "not met"
	}'
}

selftests/vm/machine/setup.sh qemu guest "$KERNEL"
for cpus; do
	timer=()
	if ((cpus > 1 && INTERLEAVE_US)); then # a packet filter's, on a network that has no devices
		timer=(--qemu -netdev --qemu "hubport,id=timer,hubid=9"
			--qemu -object --qemu "filter-buffer,id=timer,netdev=timer,interval=$INTERLEAVE_US")
	fi
	selftests/vm/machine/boot.sh --kernel "$KERNEL" --cpus "$cpus" --icount --timeout 1800 --share "$work" \
		"${timer[@]}" -- "$PWD/tools/bench/sched.d/guest.sh" "$ROUNDS" "$DURATION"
	echo "CPUs: $cpus"
	for ((round = 1; round <= ROUNDS; round++)); do
		for mode in off ext; do
			echo "$mode $(waits "$work/$mode$round.trace" | percentiles) $(<"$work/$mode$round.load")"
		done
	done >"$work/rounds"
	{ echo sched waits p50_us p99_us operations iterations && cat "$work/rounds"; } |
		xargs printf '%-5s %8s %8s %8s %11s %11s\n'
	compare "p99 wait in us, ext to off" 4 '<=' 0.5
	compare "other programs' work, ext to off" 6 '>=' 0.95
done
