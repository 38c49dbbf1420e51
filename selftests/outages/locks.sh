#!/bin/bash
# Locks while the server is silent (SIGSTOP, long enough for connections to be made anew) or starts again: who waits for one gets it, or can be
# killed; who closes the file gives his up.
# lane: long
# timeout: 200
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no server to stop"

hold() { # NAME: sets holder, which has a lock until NAME.go is there
	flock "a/$1" sh -c ": >'$1.held'; until [ -e '$1.go' ]; do sleep 0.1; done" &
	holder=$!
	cleanup stop_pid "$holder" 1
	wait_for 10 [ -e "$1.held" ] || not_ok "$1: the lock is had"
}
await() { # NAME: sets waiter, which waits for it
	flock "a/$1" touch "$1.had" &
	waiter=$!
	cleanup stop_pid "$waiter" 1
	sleep 1
}
silent() { # until the client of a has given its connections up
	local before
	before=$(grep -c 'connecting anew' client-a.log)
	suspend_pid "$(cluster_pid server)"
	wait_for 30 more_than "$before" || not_ok "the client notices that the server is silent"
	kill -CONT "$(cluster_pid server)"
}
more_than() { [ "$(grep -c 'connecting anew' client-a.log)" -gt "$1" ]; }

cluster_start
cluster_mount a

hold silent
await silent
silent
sleep 3
touch silent.go
try "a silent server: who waited gets the lock" wait_for 15 [ -e silent.had ]
try "a silent server: and gives it back" timeout "$(slow 15)" flock a/silent true

# POSIX locks, and a process that closes the file with a signal coming while there is no server: what it does later, it does after that
cat >closer.py <<'EOF'
import fcntl, os, signal, sys, time
def tell(what):
    open(what, "w").close()
def wait(what):
    while not os.path.exists(what):
        time.sleep(0.1)
fd, other = (os.open("a/" + name, os.O_RDWR | os.O_CREAT) for name in ("closed", "closed"))
fcntl.lockf(fd, fcntl.LOCK_EX)
tell("closer.held")
wait("closer.go")
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.5, 0.5)
os.close(fd)
signal.setitimer(signal.ITIMER_REAL, 0)
tell("closer.closed")
if sys.argv[1] == "again":
    fcntl.lockf(other, fcntl.LOCK_EX)
    tell("closer.again")
wait("closer.end")
EOF
free() { python3 -c 'import fcntl; fcntl.lockf(open("a/closed", "r+"), fcntl.LOCK_EX | fcntl.LOCK_NB)'; }
for then in nothing again; do
	rm -f closer.held closer.go closer.closed closer.again closer.end
	python3 closer.py "$then" &
	closer=$!
	cleanup stop_pid "$closer" 1
	wait_for 10 [ -e closer.held ] || not_ok "closed, then $then: the lock is had"
	cluster_kill9 server
	touch closer.go
	try "closed, then $then: a signal ends the wait for a server that is gone" wait_for 20 [ -e closer.closed ]
	cluster_restart
	if [ "$then" = again ]; then
		try "closed, then again: the lock is had again" wait_for 15 [ -e closer.again ]
		sleep 2
		fails "closed, then again: and kept" BlockingIOError free
		touch closer.end
		wait "$closer"
	fi
	try "closed, then $then: the lock is free" wait_for 15 free
	touch closer.end
	wait "$closer"
done

# b does not come back at once, so that the server refuses everything for a while
cluster_mount b
hold grace
await grace
suspend_pid "$(cluster_pid b)"
cluster_kill9 server
cluster_restart
sleep 2
kill -TERM "$waiter"
sleep 1
kill -CONT "$(cluster_pid b)"
try "a new server: who waits can be killed" wait_for 30 tap_gone "$waiter"
touch grace.go
try "a new server: the lock is free when its holder has gone" timeout "$(slow 15)" flock a/grace true
cluster_end
done_testing
