#!/bin/bash
# -o local_lock=: the kernel keeps the locks of a mount, and other mounts do not know of them. One mount has the same semantics as ever
# (posix_locks); a read-only open(2) does without the FLUSH of its close(2), and what could not be written is still reported.
# lane: gate
# timeout: 180
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no mount option to try"

taken() { # posix|flock FILE: whether somebody else's lock is seen there
	python3 - "$@" <<-'END'
		import fcntl, sys
		f = open(sys.argv[2], 'r+')
		try:
		    (fcntl.lockf if sys.argv[1] == 'posix' else fcntl.flock)(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
		    print('free')
		except BlockingIOError:
		    print('taken')
	END
}
flushes() { "$T_BIN/claudefs" status --json "$T_DIR/$1" | python3 -c "import json, sys; print(json.load(sys.stdin)['fuse'].get('flush', 0))"; }

cluster_start
cluster_mount all local_lock=all
cluster_mount flock local_lock=flock
cluster_mount none
tap_from "$T_PROGS/posix_locks" "$T_DIR/all"

echo text >"$T_DIR/all/f"
# held through the mount "none", by a process of its own
python3 -c "import fcntl, time
a, b = open('$T_DIR/none/f', 'r+'), open('$T_DIR/none/f', 'r+')
fcntl.lockf(a, fcntl.LOCK_EX)
fcntl.flock(b, fcntl.LOCK_EX)
open('$T_DIR/held', 'w')
time.sleep(600)" &
holder=$!
cleanup stop_pid "$holder"
wait_for 20 test -e "$T_DIR/held"
is "$(taken posix "$T_DIR/none/f") $(taken flock "$T_DIR/none/f")" "taken taken" "locks are seen in their own mount"
is "$(taken posix "$T_DIR/all/f") $(taken flock "$T_DIR/all/f")" "free free" "local_lock=all: locks of other mounts are not seen"
is "$(taken posix "$T_DIR/flock/f") $(taken flock "$T_DIR/flock/f")" "taken free" "local_lock=flock: but POSIX locks are"
stop_pid "$holder"

for m in all none; do
	before=$(flushes $m)
	for _ in 1 2 3 4 5; do read -r _ <"$T_DIR/$m/f"; done
	now=$(flushes $m)
	if [ $m = all ]; then
		is "$now" "$before" "reading a file takes no FLUSH"
	elif [ "$now" -ge $((before + 5)) ]; then
		ok "with shared locks it does"
	else
		not_ok "with shared locks it does" "$before, then $now"
	fi
done
like "$("$T_BIN/claudefs" mount "$CLUSTER_ADDR" "$T_DIR/all" -o local_lock=some 2>&1)" "'local_lock=some': must be none, flock, posix or all" "another word is refused"
cluster_end
done_testing
