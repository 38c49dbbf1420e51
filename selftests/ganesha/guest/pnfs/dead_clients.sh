# dead_clients.sh: a part of ../pnfs.sh. A client whose lease has run out loses its locks.
# shellcheck shell=bash disable=SC2154 # pnfs.sh sets port

take() { python3 -Sc "import fcntl; fcntl.lockf(open('$1', 'r+'), fcntl.LOCK_EX | fcntl.LOCK_NB)"; }

mkdir peer
mkfifo peers
install -m 666 /dev/null a/of_the_dead
exec {peers}<>peers
python3 -B "$T_TOP/selftests/nfs/guest/peer.py" "${port[plain]}" / peer of_the_dead <peers >peer.out 2>&1 {peers}>&- &
try "a client takes a lock, and dies" wait_for 60 grep -q locked peer.out || diag "$(cat peer.out)"
fails "it keeps that during its lease" BlockingIOError take n/of_the_dead
sleep "$NFS_GRACE_S"
try "then a mount gets it" wait_for 120 take a/of_the_dead
exec {peers}>&-
wait $!
