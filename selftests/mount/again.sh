#!/bin/bash
# umount(2) returns before the client has exited. A mount that follows at once gets the same cache
# directory, metrics port and control socket. The old client is stopped to force that order.
# lane: gate
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client process"

# Unmounts a, and leaves its client stopped as `previous`.
unmount_early() {
	mv a.pid previous.pid
	previous=$(cluster_pid previous)
	suspend_pid "$previous"
	try "unmounted while the client is stopped" umount -ic "$T_DIR/a"
	cluster_forget a
}
resume_after() { # TEXT in the new client's log
	wait_for 30 grep -q "$1" client-a.log
	local rc=$?
	kill -CONT "$previous"
	return $rc
}
mount_waits_for() { # RESOURCE OPTIONS
	local resumer
	unmount_early
	resume_after "waiting for $1" &
	resumer=$!
	cluster_mount a "$2"
	wait $resumer
	is $? 0 "the next mount waits for the $1"
	cluster_reap previous 0
}

T_MOUNT_OPTS=syncfs=off # the unmount of a fuseblk mount would wait for the stopped client
cluster_start
cluster_mount a
echo dirty >a/file
mount_waits_for "cache directory" metrics=19599
is "$(cat a/file)" dirty "the previous client's dirty data is there"
mount_waits_for "metrics port" "metrics=19599,cachedir=$T_DIR/cache-other"

unmount_early
cluster_mount a
kill -CONT "$previous"
cluster_reap previous 0
like "$(claudefs status "$T_DIR/a" 2>&1)" "live, served by" "the previous client leaves the new control socket alone"

mkdir b
out=$(claudefs mount -o "cachedir=$T_DIR/cache-a" "$CLUSTER_ADDR" "$T_DIR/b" 2>&1)
like "$? $out" "^32 .*another mount uses it" "the cache directory of a live mount is refused"
cluster_end
done_testing
