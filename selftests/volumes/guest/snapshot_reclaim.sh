#!/bin/bash
# snapshot_reclaim.sh: runs in a guest whose kernel lacks the fix of the reclaim deadlock. A client with
# another network namespace and boot ID stands for one on another machine. Speaks TAP.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse veth && guest_scratch scratch /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_ISOLATED='' T_START_SECONDS=120
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/snapshot_mount.sh"
PF_MEMALLOC_NOIO=$((0x80000)) FILES=150

touch net && unshare --net=net true && ip link add near type veth peer name far netns "$T_DIR/net" &&
	ip address add 192.0.2.1/24 dev near && ip link set near up &&
	nsenter --net=net sh -c 'ip address add 192.0.2.2/24 dev far && ip link set far up' || exit 1
CLUSTER_ADDR=192.0.2.1:9510
cluster_start 1G
cluster_mount a nowsync,bpf=off
try "a snapshot is taken" pressure_fill a $FILES
ln -s d/.snap/s a/link
cluster_umount a

mount_with() { # PATH [WRAPPER...]
	mkdir -p s
	"${@:2}" "$T_BIN/claudefs" mount -f -o "cachedir=$T_DIR/cache-s,bpf=off" "$CLUSTER_ADDR:$1" "$T_DIR/s" >client-s.log 2>&1 </dev/null &
	echo $! >s.pid
	cluster_mounts+=(s)
	wait_for "$T_START_SECONDS" cluster_mount_done client-s.log 0 $!
}
keeps_opens() { # WHY PATH [WRAPPER...]
	mount_with "${@:2}"
	like "$("$T_BIN/claudefs" status s)" "opens go to the client: this kernel may deadlock.*$1" "opens stay: $1"
	cluster_umount s
}
keeps_opens "a server runs on this machine" /d/.snap/s
keeps_opens "a server runs on this machine" /d/.snap/s nsenter --net=net
cat /proc/sys/kernel/random/uuid >boot_id && mount --bind boot_id /proc/sys/kernel/random/boot_id || exit 1
keeps_opens "CAP_SYS_RESOURCE" /d/.snap/s nsenter --net=net setpriv --bounding-set -sys_resource
keeps_opens "symbolic link" /link nsenter --net=net

group=/sys/fs/cgroup/small
# Leaves read-ahead waiting for the stopped server, then makes the client alone reclaim its cgroup.
# Without the guard, one of its threads then hangs in fuse_evict_inode().
reclaim_during_read_ahead() {
	local client
	client=$(cluster_pid s)
	echo "$client" >$group/cgroup.procs
	(echo $BASHPID >$group/cgroup.procs && exec python3 - "$(cluster_pid server)") <<-'END' || return
		import os, signal, sys
		fds = [os.open(f"s/{number}", os.O_RDONLY) for number in range(16)]
		os.kill(int(sys.argv[1]), signal.SIGSTOP)
		for fd in fds:
		    os.posix_fadvise(fd, 0, 128 << 10, os.POSIX_FADV_WILLNEED)
	END
	echo 1M | dd of=$group/memory.high oflag=nonblock status=none # O_NONBLOCK: the writer does not reclaim
	kill -CONT "$(cluster_pid server)"
	sleep 5
	echo max >$group/memory.high
	sleep 5
	! grep -l fuse_evict_inode "/proc/$client"/task/*/stack
}

mount_with /d/.snap/s nsenter --net=net
echo +memory >/sys/fs/cgroup/cgroup.subtree_control && mkdir $group && echo 48M >$group/memory.max || exit 1
echo 100000 >/proc/sys/vm/vfs_cache_pressure # so that reclaim takes inodes as readily as pages
try "the client does not deadlock in reclaim" reclaim_during_read_ahead
pressure_read s $FILES $group
is "$(mount_status s "s['snapshot']['opens_declined']")" True "opens were declined"
is "$(sed 's/.*) //' "/proc/$(cluster_pid s)"/task/*/stat | while read -r _ _ _ _ _ _ flags _; do
	echo $((flags & PF_MEMALLOC_NOIO))
done | sort -u)" $PF_MEMALLOC_NOIO "every thread of the client is guarded"
cluster_end
done_testing
