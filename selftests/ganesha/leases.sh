#!/bin/bash
# A grace period counts from the moment that a gateway serves, and then ends. A mount gets the lock of
# an NFS client whose lease has run out.
# lane: long
# timeout: 300
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/ganesha.sh"

nfs() { # CODE
	PYTHONPATH=$T_TOP/selftests/lib:$T_TOP/selftests/system timeout "$(slow 90)" python3 -Bc "import os
from access import Lock
from access_nfs import NfsAccess
$1"
}
is_free() { python3 -Sc "import fcntl; fcntl.lockf(open('a/file', 'r+'), fcntl.LOCK_EX | fcntl.LOCK_NB)"; }

cluster_real || skip_all "the FSAL needs a server"
ganesha_need
LEASE_MS=3000
cluster_start
cluster_mount a
touch a/file a/other
export NFS_SQUASH=none NFS_GRACE_S=6
ganesha_start gateway 20490

try "an NFS client dies with a lock" nfs "
nfs = NfsAccess(20490, 'dead')
nfs.lock(nfs.open('file', os.O_RDWR), Lock.EXCLUSIVE)"
fails "it keeps that during its lease" BlockingIOError is_free
try "then a mount gets it" wait_for 60 is_free

mkfifo serving
nfs "
absent, nfs = NfsAccess(20490, 'absent'), NfsAccess(20490, 'client')
absent.open('other', os.O_RDWR)
file = nfs.open('file', os.O_RDWR)
nfs.lock(file, Lock.EXCLUSIVE)
print('locked', flush=True)
open('serving').read()
nfs.recover()
print('lost' if file.lost else 'reclaimed')" >client.log &
client=$!
wait_for 60 grep -q locked client.log
ganesha_stop gateway
kill -STOP "$(cluster_pid server)"
ganesha_serve gateway
sleep $((NFS_GRACE_S + 1))
kill -CONT "$(cluster_pid server)"
wait_for 60 grep -q "NFS SERVER INITIALIZED" gateway/ganesha.log
: >serving
wait $client
is "$(tail -n 1 client.log)" reclaimed "a client reclaims after the gateway has waited for a grace period"
try "the grace period ends although another client is absent" nfs "NfsAccess(20490, 'new').open('other', os.O_RDWR)"
"$GANESHA" stop gateway
cluster_end
done_testing
