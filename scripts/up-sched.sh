# up-sched.sh: the scheduler of `make up ACCEL=1`, for up.sh. A machine has one scheduler, so only
# the first server loads it. A server that cannot load it is started without.
# shellcheck shell=bash

sched_server_dir() { if [ "$NODES" = 1 ]; then echo "$UP"; else echo "$UP/node1"; fi; }

sched_run_server() { # DIR
	local why
	rm -f "$1/sched.error"
	if [[ $ACCEL = 1 && $1 = "$(sched_server_dir)" ]]; then
		! run_server "$1" --sched ext || return 0
		why=$(sed -n 's/.*no scheduler: //p' "$1/start.log")
		[ "$why" ] || return 1
		echo "$why" >"$1/sched.error"
	fi
	run_server "$1"
}

sched_report() {
	local error state tls=()
	error=$(sched_server_dir)/sched.error
	[ "$TLS" != 1 ] || tls=(--tls "$UP/tls/admin")
	if [ -e "$error" ]; then
		echo "scheduler:  off: $(<"$error")"
		return
	fi
	state=$("$BIN/claudefs" status "${tls[@]}" "127.0.0.1:$PORT" | sed -n 's/^scheduler //p') || true
	[ "$state" != ext ] || state="ext: it schedules the whole machine, metadata first; cgroup CPU limits are not enforced"
	echo "scheduler:  ${state:-unknown: the server does not report its status}"
}
