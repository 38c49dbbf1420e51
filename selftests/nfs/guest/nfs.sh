#!/bin/bash
# nfs.sh DIR: runs in the guest, as docs/guide/nfs.md says: the kernel's NFS server exports the mount "a", and the kernel's NFS client mounts that
# as "n". The mount "b" of the same file system sees what is done there, and the other way round. DIR: nfs-utils. Speaks TAP.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse nfsd nfsv4 && guest_scratch scratch /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_ISOLATED='' PATH=$PATH:$1/usr/sbin:$1/usr/bin
utils=$1
nfs() { LD_LIBRARY_PATH=$utils/usr/lib/x86_64-linux-gnu "$@"; }
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
a=$T_DIR/a b=$T_DIR/b n=$T_DIR/n

share() { nfs exportfs -o rw,no_root_squash,no_subtree_check,fsid=0 "127.0.0.1:$a"; }
lock() { # FILE: whether somebody else has a lock there
	python3 -c "import fcntl, sys
try:
    fcntl.lockf(open('$1', 'r+'), fcntl.LOCK_EX | fcntl.LOCK_NB)
    print('free')
except BlockingIOError:
    print('taken')"
}

cluster_start
cluster_mount a
cluster_mount b
ip link set lo up
mkdir -p /run/rpc_pipefs /var/lib/nfs/v4recovery "$n"
touch /etc/exports /var/lib/nfs/etab /var/lib/nfs/rmtab
mount -t rpc_pipefs rpc_pipefs /run/rpc_pipefs && mount -t nfsd nfsd /proc/fs/nfsd && nfs nfsdcld
echo 0 >/proc/sys/fs/leases-enable # no delegations: nobody could call them back
try "the mount is exported" share
echo 10 >/proc/fs/nfsd/nfsv4gracetime
nfs rpc.mountd --no-nfs-version 3
nfs rpc.nfsd -N 3 -V 4.2 4
try "and mounted" nfs mount.nfs4 127.0.0.1:/ "$n" -o vers=4.2,noac

echo one >"$n/f"
is "$(cat "$b/f")" one "a file written by NFS is seen by another mount"
echo two >>"$b/f"
is "$(cat "$n/f")" $'one\ntwo' "and what that adds is seen by NFS"
mkdir "$b/d" && mv "$b/f" "$b/d/g"
is "$(cd "$n" && echo ./* ./d/*)" "./d ./d/g" "so are names"
tar -C "$T_TOP" -c docs | tar -C "$n" -x
try "a tree unpacked by NFS is whole" diff -r "$T_TOP/docs" "$b/docs"
try "also read by NFS" diff -r "$T_TOP/docs/man" "$n/docs/man"

hold() { # FILE: a process with a lock on it
	python3 -c "import fcntl, time
f = open('$1', 'r+')
fcntl.lockf(f, fcntl.LOCK_EX)
open('$T_DIR/held', 'w')
time.sleep(1000)" &
	holder=$!
	cleanup stop_pid "$holder"
	wait_for 60 test -e "$T_DIR/held"
}
is "$(lock "$n/d/g")" free "nobody has a lock"
hold "$b/d/g"
is "$(lock "$n/d/g")" taken "a lock of another mount is seen by NFS"
stop_pid "$holder"
rm "$T_DIR/held"
hold "$n/d/g"
is "$(lock "$b/d/g")" taken "and one of NFS by another mount"
stop_pid "$holder"

# the exported mount is made anew, as after a reboot: an inode's number and generation are its handle, so all handles stay valid
exec 8<"$n/d/g"
nfs rpc.nfsd 0
nfs exportfs -ua
nfs exportfs -f
cluster_umount a
cluster_mount a 8<&- # who inherits it keeps the file open
try "exported again" share
nfs rpc.nfsd -N 3 -V 4.2 4
is "$(cat <&8)" $'one\ntwo' "a file that was open by NFS is read after the exported mount was made anew"
exec 8<&-
try "and removed" rm -r "$n/d"
try "for all" is_absent "$b/d"

try "unmounted" nfs umount.nfs4 "$n"
nfs rpc.nfsd 0
nfs exportfs -ua
nfs exportfs -f
cluster_end
done_testing
