#!/bin/bash
# A mount that cannot set up its rings works without them, or with uring=on never appears. A queue
# outlasts a shortage of rings or threads. Only the queues' own threads are bound to one CPU.
# Killed callers do not hold each other up during an outage.
# lane: ci
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/uring.sh"
. "$T_TOP/selftests/lib/fast_paths/failures.sh"
uring_need
CPU=$(taskset -cp $$ | sed 's/.*: *//; s/[-,].*//')
ALONE=bpf=off,passthrough=off
FIRST_QUEUE=3 # the rings before it are the probe's and the spare one

uring() {
	claudefs fastpath --json a | python3 -c "import json, sys; print(json.load(sys.stdin)['uring']['$1'])"
}
only_queues_are_bound() {
	local bound
	bound=$(cat "/proc/$(<a.pid)"/task/*/status | grep -cE '^Cpus_allowed_list:\s*[0-9]+$')
	[ "$bound" -le "$(uring threads)" ]
}

has_waited() { ! flock a/lock flock -w 0.2 a/lock true && [ "$(uring waits)" -gt 0 ]; }
shortage() { # STEP
	rm -f "$FAILED"
	mount_through $ALONE,uring=on "$T_PROGS/fail_calls" "$1" 1 $FOREVER "$FAILED"
	wait_for 20 has_waited # which starts the client's lock thread
	taskset -c "$CPU" python3 "$T_TOP/selftests/fast-paths/uring_shortage.py" a/lock "$FAILED" &
	wait_for 20 tap_gone $! || kill -KILL "$(<a.pid)"
	wait $!
	is $? 0 "a queue whose threads all wait keeps trying to get a $1, and then serves the unlock"
	cluster_umount a
}

failures_begin
mount_through $ALONE,uring=on,nolocal_reads env
try "a program on one CPU copies a file" taskset -c "$CPU" dd if=a/data of=a/out bs=1M conv=fsync
if [ "$(nproc)" -gt 1 ]; then
	try "the threads that it has started may use every CPU" wait_for 5 only_queues_are_bound
else
	skip "needs two CPUs"
fi
cluster_umount a

for first in $((FIRST_QUEUE - 1)) $FIRST_QUEUE; do
	mount_failing $ALONE ring "$first" $FOREVER
	like "$(uring state): $(uring why)" '^unavailable: .*allocate memory' "no rings from number $first on"
	try "... and the mount works" mount_works
	cluster_umount a
done

mount_failing $ALONE,uring=on ring $FIRST_QUEUE $FOREVER
like "$? $(<client-a.log)" "^1 .*claudefs: option 'uring=on': .*allocate memory" "uring=on fails instead"

mount_through $ALONE prlimit --memlock=65536 setpriv --bounding-set -ipc_lock
is "$(uring state)" unavailable "64 KiB of locked memory are too little"
try "... and the mount works" mount_works
cluster_umount a

# The limit allows 128 rings.
mount_through $ALONE,uring=on prlimit --memlock=$((256 * $(getconf PAGESIZE))) setpriv --bounding-set -ipc_lock
exec 3>a/lock
flock 3
waiters=()
for _ in {1..65}; do
	taskset -c "$CPU" flock -s a/lock true 3>&- 2>/dev/null &
	waiters+=($!)
done
try "waits for locks get only half of the rings" wait_for 20 grep -q 'ENOLCK: 64 are waiting' client-a.log
exec 3>&-
wait "${waiters[@]}"
cluster_umount a

# The kernel sends the lookups of one name in turn. At 2 s each, they would outlast the timeout.
mount_through $ALONE,uring=on env
stat a/.snap >/dev/null
suspend_pid "$(cluster_pid server)"
waiters=()
for _ in {1..100}; do
	: <a/.snap/absent &
	waiters+=($!)
done
all_gone() { for pid in "${waiters[@]}"; do tap_gone "$pid" || return; done; }
try "lookups wait for a stopped server" wait_for 20 grep -q '^State:.[SD]' "/proc/$!/status"
kill -KILL "${waiters[@]}"
try "their killed callers end before it is back" wait_for 30 all_gone
kill -CONT "$(cluster_pid server)"
wait "${waiters[@]}" 2>/dev/null
cluster_umount a

shortage ring
shortage thread
cluster_end
done_testing
