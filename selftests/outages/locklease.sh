#!/bin/bash
# Locks that one mount has granted by itself (docs/internals/lease-protocol.md, "Lock leases") while its server is killed, while it is killed or stopped itself:
# others meet them afterwards, or get them when their holder is gone; and no increment under a lock is lost while servers die.
# lane: long
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no server to kill"
export LEASE_MS=4000

hold() { # NAME: sets holder, which has a lock of a until NAME.go is there
	flock "a/$1" sh -c ": >'$1.held'; until [ -e '$1.go' ]; do sleep 0.1; done" &
	holder=$!
	cleanup stop_pid "$holder" 1
	wait_for 10 [ -e "$1.held" ] || not_ok "$1: the lock is had"
}
await() { # MOUNT NAME: sets waiter; NAME.had when it has the lock, NAME.refused when it cannot have it
	# flock(1) would try again after an error
	(if python3 -c "import fcntl; fcntl.flock(open('$1/$2'), fcntl.LOCK_EX)"; then : >"$2.had"; else : >"$2.refused"; fi) 2>/dev/null &
	waiter=$!
	cleanup stop_pid "$waiter" 1
	sleep 1
}

cluster_start
cluster_mount a
cluster_mount b

hold server
await a server
cluster_kill9 server
fails "no server: who tries on the same mount is refused at once" "" timeout "$(slow 2)" flock -n a/server true
cluster_restart
fails "a new server: the lock that it was never told of keeps others out" "" timeout "$(slow 20)" flock -n b/server true
touch server.go
try "who waited for it on its mount gets it" wait_for 10 [ -e server.had ]
try "and then others" timeout "$(slow 10)" flock b/server true

hold both
cluster_kill9 server
cluster_restart
await b both
fails "another mount waits for a lock that its server was not told of before it died" "" [ -e both.had ]
touch both.go
try "and gets it" wait_for 10 [ -e both.had ]

# the counter is raised by both mounts meanwhile
"$T_PROGS/mount_locks" a b counter_posix >counter.log 2>&1 &
counter=$!
cleanup stop_pid "$counter" 1
for _ in 1 2 3; do
	sleep 1.5
	cluster_kill9 server
	cluster_restart
done
if wait "$counter"; then
	ok "servers die while a counter is raised under locks: none is lost"
else
	not_ok "servers die while a counter is raised under locks: none is lost" "$(cat counter.log)"
fi

hold stopped
await a stopped
suspend_pid "$(cluster_pid a)"
try "a client that is stopped: others get its locks after seven lease times" timeout "$(slow 60)" flock b/stopped true
kill -CONT "$(cluster_pid a)"
try "who waited there has lost nothing, and gets the lock" wait_for 15 [ -e stopped.had ]
touch stopped.go
wait "$holder"
try "and can lock again" timeout "$(slow 10)" flock a/stopped true

hold client
await b client
cluster_kill9 a
try "a client that is killed: who waits gets its lock" wait_for 15 [ -e client.had ]
touch client.go
cluster_end
done_testing
