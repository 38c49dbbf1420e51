#!/bin/bash
# A daemon that takes over a lazily unmounted mount leaves the next mount at that place alone, also
# where /dev/fuse does not name its connection. Earlier releases need FUSE 7.44, and on older kernels
# the state has a version that they refuse.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/persist/lib.sh"
cluster_real || skip_all "there is no client to kill"
kernel_need fuse-resend

state_version() { od -An -tu4 -j 8 -N 4 "$(find "/proc/$(cluster_pid a)/fd" -lname '*claudefs-state*' | head -n 1)"; }

cluster_start 1G
cluster_mount a persist
version=2 type=fuse.claudefs
! kernel_has fuse-epoch || version=1
! kernel_has_syncfs || type=fuseblk.claudefs
version=$((version + 256)) # The FUSE root is hidden.
is "$(state_version | tr -d ' ')" $version "the state has version $version"
is "$(findmnt -no FSTYPE "$T_DIR/a")" $type "the probe for SYNCFS has chosen $type"

echo kept >a/file
exec 3<a
umount -l a
mount -t tmpfs tmpfs a
cleanup umount "$T_DIR/a"
echo other >a/file
try "the daemon is killed" daemon_kill a
is "$(timeout "$(slow 60)" cat /dev/fd/3/file)" kept "its successor serves the detached mount"
try "and has started" wait_for 60 grep -q 'goes on with the mount' client-a.log
kill -TERM "$(cluster_pid a)"
wait_for 60 grep -q ': unmounting' client-a.log
exec 3<&-
cluster_reap a 0
cluster_forget a
is "$(cat a/file)" other "when it ends, the other mount stays"
cluster_end
done_testing
