# exports.sh: a part of ../knfsd.sh. The real exportfs, delegations, and what unexport releases.
# shellcheck shell=bash

delegations() { cat /proc/fs/nfsd/clients/*/states | grep -c 'type: deleg'; }
is_unlocked() { python3 -c "import fcntl; fcntl.lockf(open('$1', 'r+'), fcntl.LOCK_EX | fcntl.LOCK_NB)"; }

echo text >a/delegated
exec 8<p/delegated 9>p/written
is "$(delegations)" 0 "open files have no delegation"
exec 8<&- 9>&-
echo 1 >/proc/sys/fs/leases-enable
like "$(claudefs nfs ls)" "fs.leases-enable is on" "ls notices when leases are switched on"
exec 8<p/delegated
is "$(delegations)" 1 "and the server does then grant one"
exec 8<&-
rm p/delegated
nfs export gn 127.0.0.1

odd=$'odd "name" #1 \303\251,(rw)\nx'
mkdir -m 777 a/odd "$odd" && echo text >a/odd/f && mount --bind a/odd "$odd"
try "a bind mount with an unusual path is exported" nfs export --read-only "$odd" 127.0.0.1
is "$(exportfs -s | grep -c "^$T_DIR/other ")" 1 "an export made by hand has stayed"
try "the NFS server reads the files" exportfs -r
knfsd_mount "$T_DIR/$odd" o
is "$(cat o/f)" text "the export is read"
like "$(touch o/g 2>&1)" "Read-only file system" "but not written"
nfs export --no-root-squash "$odd" 127.0.0.1
try "until it is exported again without --read-only" touch o/g
python3 -c "import fcntl, signal
f = open('o/f', 'r+')
fcntl.lockf(f, fcntl.LOCK_EX)
open('locked', 'w')
signal.pause()" &
holder=$!
wait_for 60 test -e locked
fails "a client holds a lock" BlockingIOError is_unlocked gp/odd/f
try "unexport" nfs unexport "$odd"
try "releases the lock" wait_for 10 is_unlocked gp/odd/f
try "and the mount" wait_for 10 umount "$odd"
stop_pid $holder
umount -f o
