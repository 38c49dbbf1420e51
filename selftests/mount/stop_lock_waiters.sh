#!/bin/bash
# A program that waits for a lock gets an ordinary error when its client is told to stop. The kernel
# would turn EINTR into ERESTARTSYS, which reaches a caller without a signal as the errno 512.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client process"

declare -A waiters
wait_for_lock() { # FILE: the name of the error goes to FILE.error
	python3 - "a/$1" >"$1.error" {own}<&- {other}<&- <<'END' &
import errno, fcntl, sys
try:
    fcntl.flock(open(sys.argv[1]), fcntl.LOCK_EX)
except OSError as error:
    print(errno.errorcode.get(error.errno, error.errno))
END
	waiters[$1]=$!
	cleanup stop_pid $! 1
}
have_waiters() { (($(claudefs status --json a | grep -oP '"setlkw":\K\d+') >= $1)); } # COUNT

cluster_start
cluster_mount a
cluster_mount b
touch b/own b/other
exec {own}<a/own {other}<b/other
try "the mount holds one lock" flock -n "$own"
try "and another mount a second one" flock -n "$other"
wait_for_lock own
wait_for_lock other
try "programs wait for both" wait_for 30 have_waiters 2

kill -TERM "$(cluster_pid a)"
for file in own other; do
	wait "${waiters[$file]}"
	is "$(<"$file.error")" EIO "the wait for the $file mount's lock fails"
done
exec {own}<&- {other}<&-
cluster_reap a 0
cluster_forget a
cluster_end
done_testing
