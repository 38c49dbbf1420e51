# shellcheck shell=bash
# failures.sh: mounts whose set-up steps fail. Source it after cluster.sh and uring.sh.
#
#   failures_begin                  starts a server, and the plain mount `other`
#   mount_through OPTIONS COMMAND...  mounts `a` with a client that COMMAND executes; 1 if it ends
#   mount_failing OPTIONS STEP FIRST LAST   the same through lib/programs/fail_calls.c, with the log $FAILED
#   mount_works                     `a` reads, writes, and sees the changes of `other`
#   sweep once|onwards OPTIONS STEP [STRIDE]   a result: whichever call of STEP fails, or all from it
#                                   on, the mount works. With MAY_REFUSE=1, it may also not appear
FAILED=$T_DIR/failed FOREVER=1000000000 CALLS_MAX=60

failures_begin() {
	cd "$T_DIR" || exit 1
	cluster_start 1G
	cluster_mount other uring=off,bpf=off,passthrough=off
	mkdir a cache-a
	head -c 2M /dev/urandom >data
	cp data other/data
}

start_through() {
	: >client-a.log
	"${@:2}" "$T_BIN/claudefs" mount -f -o "cachedir=$T_DIR/cache-a,cachesize=256M,$1" \
		"$CLUSTER_ADDR" "$T_DIR/a" >>client-a.log 2>&1 </dev/null &
	echo $! >a.pid
	cluster_mounts+=(a)
	wait_for 15 cluster_mount_done client-a.log 0 $!
}
mount_through() {
	if ! uring_with Y start_through "$@"; then
		not_ok "the mount appears or fails: $*" "$(tail -n 5 client-a.log)"
		kill -KILL "$(<a.pid)"
		exit 1
	fi
	cluster_mounted "$T_DIR/a" && return
	cluster_forget a
	cluster_reap a 32
	return 1
}
mount_failing() {
	: >"$FAILED"
	mount_through "$1" "$T_PROGS/fail_calls" "${@:2}" "$FAILED"
}

use_mount() {
	cmp data a/data && cmp data a/data && dd if=data of=a/copy bs=1M conv=fsync status=none &&
		cmp data other/copy && echo changed >other/copy && [ "$(<a/copy)" = changed ] &&
		rm other/copy && [ ! -e a/copy ]
}
mount_works() {
	use_mount &
	wait_for 15 tap_gone $! || kill -KILL "$(<a.pid)"
	wait $!
}

sweep() {
	local n last=$FOREVER bad=()
	for ((n = 1; n <= CALLS_MAX; n += ${4:-1})); do
		[ "$1" = onwards ] || last=$n
		if mount_failing "$2" "$3" $n $last; then
			mount_works || bad+=("call $n: $(tail -n 3 client-a.log)")
			cluster_umount a
		elif [ -z "${MAY_REFUSE-}" ] || ! grep -q '^claudefs: ' client-a.log; then
			bad+=("call $n: $(tail -n 3 client-a.log)")
		fi
		[ -s "$FAILED" ] || break
	done
	[ $n -gt 1 ] || bad+=("the client makes no such call")
	is "$(printf '%s\n' "${bad[@]}")" "" "$3 fails $1 ($2)"
	diag "$3: ended at call $n"
}
