#!/bin/bash
# sched.sh: how long claudefsd's metadata threads wait for a CPU on a busy machine, with
# sched = ext and off, and what the other programs get done. It boots the test VM once for each
# number in CPUS. KERNEL (7) selects its kernel.
#
# With --icount, QEMU runs one CPU at a time and switches at its next timer, up to 2 ms later. A
# thread that is woken from another CPU waits for that under any scheduler. So a QEMU timer that
# the guest does not see makes all CPUs run within INTERLEAVE_US (100); 0 leaves it out.
. "$T_TOP/tools/bench/harness/part.sh"
: "${KERNEL:=7}" "${INTERLEAVE_US:=100}"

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

for cpus in ${CPUS:?}; do
	timer=()
	if ((cpus > 1 && INTERLEAVE_US)); then # a packet filter's, on a network that has no devices
		timer=(--qemu -netdev --qemu "hubport,id=timer,hubid=9"
			--qemu -object --qemu "filter-buffer,id=timer,netdev=timer,interval=$INTERLEAVE_US")
	fi
	boot_vm --kernel "$KERNEL" --cpus "$cpus" --icount --share "$T_DIR" "${timer[@]}" -- \
		"$T_TOP/tools/bench/cluster.d/sched_guest.sh" "$ROUNDS" "$DURATION"
	rm -f off.* ext.*
	table_line "$cpus CPU(s)" waits p50_us p99_us operations iterations
	for ((round = 1; round <= ROUNDS; round++)); do
		for mode in off ext; do
			read -r count p50 p99 < <(waits "$mode$round.trace" | percentiles)
			read -r operations iterations <"$mode$round.load"
			table_line "sched = $mode" "$count" "$p50" "$p99" "$operations" "$iterations"
			echo "$p99" >>$mode.p99
			echo "$iterations" >>$mode.work
		done
	done
	row "p99 wait, ext to off" "$(median ext.p99)" "$(median off.p99)" '<=' 0.5
	rate_row "other programs' work, ext to off" iterations ext.work off.work 0.95
done
finish
