# dead_clients.sh: a part of ../knfsd.sh. A client whose lease has run out loses its locks when they
# are wanted, and only then.
# shellcheck shell=bash

# FILE [FLAGS]: takes a lock. With the flags 0, it waits for that.
take() {
	python3 -Sc "import fcntl
fcntl.lockf(open('$1', 'r+'), fcntl.LOCK_EX | ${2:-fcntl.LOCK_NB})"
}
courtesy() { cat /proc/fs/nfsd/clients/*/info | grep -c '^status: courtesy'; }
are_dead() { [ "$(courtesy)" = "$1" ]; }

mkdir peer
mkfifo peers
exec {peers}<>peers
peer_pids=()
for name in by_nfs by_gateway by_mount by_waiter by_local_waiter; do
	touch a/$name
	python3 -B "$T_TOP/selftests/nfs/guest/peer.py" 2049 "$T_DIR/gp" peer $name <peers >$name.out 2>&1 {peers}>&- &
	peer_pids+=($!)
	try "a client locks $name, and dies" wait_for 60 grep -q locked $name.out || diag "$(cat $name.out)"
done
fails "it keeps its lock during its lease" BlockingIOError take a/by_local_waiter
take a/by_waiter 0 &
waiter=$!
take gp/by_local_waiter 0 &
try "a mount that waits gets the lock after that" wait_for 300 tap_gone $waiter
try "so does a program on the gateway" wait_for 300 tap_gone $!
try "the other dead clients stay" wait_for 200 are_dead 3
touch a/unlocked
take a/unlocked
is "$(courtesy)" 3 "also after a lock without a conflict"
try "another NFS client gets a lock at once" take p/by_nfs
is "$(courtesy)" 2 "which expires only its holder"
try "so does a program on the gateway" take gp/by_gateway
try "and another mount" take a/by_mount
exec {peers}>&-
wait "${peer_pids[@]}"
