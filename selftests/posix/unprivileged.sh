#!/bin/bash
# POSIX and coherence checks that an ordinary user runs on two mounts of their own. posix/unprivileged_vm
# runs this on Linux 6.1.
# lane: long
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "no process stands behind a bind mount"
[ "$T_ISOLATED" ] || skip_all "no mount namespace"
[ -u "$(command -v fusermount3)" ] || skip_all "fusermount3 is not set-uid"
cluster_start
cluster_mount setup
chown 65534:65534 "$T_DIR/setup"
cluster_umount setup

# The user may be unable to reach the checkout, and /dev/fuse may not have its usual mode.
home=/run/home
mount -t tmpfs run /run || exit
echo 'user:x:65534:65534::/:/bin/false' >/run/passwd # fusermount3 looks its caller up
mount --bind /run/passwd /etc/passwd || exit
install -d -o 65534 $home $home/{a,b}
install "$T_BIN/claudefs" "$T_PROGS"/{coherence,posix_names,posix_open,posix_data,posix_locks} /run
mknod -m 666 /run/fuse c 10 229 && mount --bind /run/fuse /dev/fuse
as_user() {
	env -C $home PATH=/run:/usr/bin XDG_RUNTIME_DIR=$home TMPDIR=$home \
		setpriv --reuid 65534 --regid 65534 --clear-groups "$@"
}
for dir in a b; do
	try "the user mounts $dir" as_user claudefs mount -o cachesize=256M "$CLUSTER_ADDR" $dir || exit
	cleanup umount -l $home/$dir
done

tap_from as_user coherence --rounds 4 $home/a $home/b create rename_ replace listing times xattrs \
	small_file mapped append truncates removed_elsewhere
tap_from as_user posix_names $home/a create_excl link_basic rename_exchange deep_path symlink_loop
tap_from as_user posix_open $home/a unlinked_open tmpfile_basic fifo_works exec_works
tap_from as_user posix_data $home/a append direct_io seek_data fallocate_punch copy_range mmap_shared
tap_from as_user posix_locks $home/a conflicts ofd wait_signal

try "doctor finds that the user can mount" as_user sh -c "claudefs doctor | grep -E '^fuse +through fusermount3 +yes'"
fails "umount names a missing fusermount3" "needs fusermount3" as_user env PATH=/run claudefs umount a

# The job's end kills its client, so only what umount has stored survives.
job() { # SETUP NAME: writes a file while the server is stopped
	as_user env -u XDG_RUNTIME_DIR unshare -mcpf --keep-caps --mount-proc sh -ec "$1
		mkdir $2; claudefs mount $CLUSTER_ADDR $2; claudefs status $2 >/dev/null
		exec 3>>$2/$2; echo one >&3; stat $2 $2/$2 >/dev/null; touch $2.ready; until [ -e $2.go ]; do sleep 0.1; done
		head -c 5000000 /dev/zero >&3; exec 3>&-; $3; claudefs umount $2" >"$2.out" 2>&1 &
	wait_for 15 test -e "$home/$2.ready" || return
	suspend_pid "$(cluster_pid server)"
	touch "$home/$2.go"
	sleep 2
	kill -CONT "$(cluster_pid server)"
	wait $!
	as_user stat -c %s "a/$2"
}
mount -t tmpfs -o ro none /var/tmp
is "$(job "mount --bind /var/tmp /tmp" no_tmp :)" 5000004 "umount stores the data if /tmp is read-only"
is "$(job "mount --bind /var/tmp /tmp" no_socket "rm -r claudefs-*/*.sock claudefs-*/connection*")" 5000004 \
	"and without a control socket"
umount /var/tmp # the directory of this case may be below it

mapped=$(as_user python3 -c '
import errno, mmap, os
fd = os.open("a/appended", os.O_RDWR | os.O_CREAT | os.O_APPEND)
os.write(fd, b"mapped")
try:
    print(mmap.mmap(fd, 0)[:].decode())
except OSError as error:
    print(errno.errorcode[error.errno])')
if kernel_has fuse-direct-mmap; then expected=mapped; else expected=ENODEV; fi
is "$mapped" $expected "MAP_SHARED of an O_APPEND descriptor: $expected on this kernel"

for dir in a b; do try "the user unmounts $dir" as_user claudefs umount $dir; done
cluster_end
done_testing
