#!/bin/bash
# sched_guest.sh ROUNDS SECONDS: the part of ../sched.sh that runs in the VM. For each round and scheduler,
# it leaves in /share the output of schedbench, and the server's pid followed by a scheduler trace.
set -eu
. "$T_TOP/selftests/lib/vm_guest.sh"
. "$T_TOP/tools/bench/harness/common.sh"
ADDRESS=127.0.0.1:9510 TRACING=/sys/kernel/tracing

# With one shard, the metadata threads are the main thread and its io_uring workers.
trace_meta_threads() { # PID
	local event events=$TRACING/events/sched worker="\"iou-wrk-$1\""
	echo "prev_pid == $1 || next_pid == $1 || prev_comm == $worker || next_comm == $worker" \
		>$events/sched_switch/filter
	echo "pid == $1 || comm == $worker" >$events/sched_wakeup/filter
	for event in sched_switch sched_wakeup; do echo 1 >$events/$event/enable; done
	: >$TRACING/trace
}

measure() { # MODE ROUND SECONDS
	local pid
	"$T_BIN/claudefsd" --listen $ADDRESS --target store.img --state-dir /mnt/state --sched "$1" \
		--pid-file /mnt/pid --log-file /mnt/server.log --daemon
	pid=$(<pid)
	"$T_BIN/claudefs" mount $ADDRESS /mnt/fs -o cachedir=/mnt/cache
	user_dir "fs/$1$2"
	trace_meta_threads "$pid"
	echo 1 >$TRACING/tracing_on
	"${as_user[@]}" "$T_BIN/schedbench" "/mnt/fs/$1$2" "$3" >"/share/$1$2.load"
	echo 0 >$TRACING/tracing_on
	{ echo "$pid" && cat $TRACING/trace; } >"/share/$1$2.trace"
	if grep -q '^overrun: [1-9]' $TRACING/per_cpu/*/stats; then
		echo "the trace buffer is too small" >&2
		return 1
	fi
	"$T_BIN/claudefs" status $ADDRESS | grep "^scheduler $1" >/dev/null
	"$T_BIN/claudefs" umount /mnt/fs
	kill "$pid"
	tail -s 0.1 --pid="$pid" -f /dev/null
}

guest_modules fuse
mount -t tmpfs tmpfs /mnt
cd /mnt
mkdir fs
"$T_BIN/claudefs" format --size 1G store.img >/dev/null
echo 0 >$TRACING/tracing_on
echo mono >$TRACING/trace_clock
echo $((1024 * $2)) >$TRACING/buffer_size_kb
for ((round = 1; round <= $1; round++)); do
	measure off "$round" "$2"
	measure ext "$round" "$2"
done
