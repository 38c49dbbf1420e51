#!/bin/bash
# mount(8) and umount(8) with the helpers: remount, generic options, escaped mount points, other
# namespaces, and mounts of an ordinary user.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "there is no client process"
[ "$T_ISOLATED" ] || skip_all "no mount namespace for the helpers"
cluster_start
mkdir sbin
for name in mount.claudefs {,u}mount.fuse{,blk}.claudefs; do ln -s "$T_BIN/claudefs" "sbin/$name"; done
mount -t overlay -o "lowerdir=$T_DIR/sbin:/usr/sbin" none /usr/sbin || skip_all "no overlay over /usr/sbin"
mount -t tmpfs none /run

dir=$T_DIR/$'a b\tc\\d'
mkdir "$dir"
own=cachedir=$T_DIR/cache,cachesize=0.5GiB,writeback_delay=3600,log=$T_DIR/client-own.log
flags() { findmnt -n -o VFS-OPTIONS --mountpoint "$dir"; }
mounts() { flags | wc -l; }
dirty() { claudefs status --json "$dir" | grep -o '"dirty_bytes":[0-9]*'; }
ended() { ! pgrep -x -r D,R,S claudefs; }

for syncfs in auto off; do
	printf '%s\n' "$CLUSTER_ADDR:/ $T_DIR/a\\040b\\011c\\134d claudefs $own,nosuid,syncfs=$syncfs 0 0" >fstab
	mount -a -T fstab && mount -a -T fstab
	is "$(mounts)" 1 "syncfs=$syncfs: mount -a mounts an escaped mount point once"
	like "$(df --output=source "$dir")" "$CLUSTER_ADDR:" "df shows the server"
	mkdir -p "$dir/sub dir"
	exec 3>"$dir/sub dir/file"
	fails "remount,ro fails while a file is open for writing" "busy|open for writing" mount -o remount,ro "$dir"
	echo data >&3
	exec 3>&-
	try "remount,ro by the mount table" mount -o remount,ro "$dir"
	is "$(flags) $(dirty)" 'ro,nosuid,noatime "dirty_bytes":0' "is read-only and clean"
	fails "and refuses changes" "Read-only file system" touch "$dir/new"
	try "remount,rw by fstab" mount -T fstab -o remount,rw,suid,noexec "$dir"
	try "allows them" touch "$dir/new"
	claudefs mount -o remount,nodev none "$dir"
	is "$(flags)" rw,nodev,noexec,noatime "claudefs mount keeps the flags that it is not given"
	like "$(mount -o remount,cachesize=2G "$dir" 2>&1)" "cannot change option 'cachesize'" "client options are fixed"
	exec 3<"$dir"
	umount -r "$dir"
	like "$(flags)" ^ro, "umount -r makes a busy mount read-only"
	exec 3<&-
	try "umount by source" umount "$CLUSTER_ADDR:/"
	try "waits for the client" ended

	generic=ro,_netdev,strictatime,lazytime,iversion,nomand,silent,nosymfollow,X-a.b,comment='"a,b"',group
	try "generic options and a subdirectory" \
		mount -nv -t claudefs -o "$own,syncfs=$syncfs,$generic" "$CLUSTER_ADDR:/sub dir/" "$dir"
	like "$(flags) $(cat "$dir/file")" '^ro,.*nosymfollow data$' "take effect"
	mount -o remount,rw "$dir"
	try "a mount that began read-only can be written" rm "$dir/file"
	try "umount by directory" umount "$dir"
	try "waits for the client" ended
done
mount -f -t claudefs -o "$own" "$CLUSTER_ADDR:/" "$dir"
is "$? $(mounts)" "0 0" "mount -f mounts nothing"
for _ in 1 2; do claudefs mount -o "$own" "$CLUSTER_ADDR" "$dir" && claudefs umount "$dir"; done
is "$(grep -c claudefs-helper /run/mount/utab)" 1 "entries in utab do not accumulate"
fails "a remount needs a mount" "no ClaudeFS mount to remount" claudefs mount -o remount none "$dir"

unshare -m sh -c 'touch ready; exec sleep 1000' &
other=$!
cleanup stop_pid $other
wait_for 10 test -e ready
mount -N $other -t claudefs -o "$own" "$CLUSTER_ADDR:/" "$dir"
is "$(mounts) $(grep -c a.040b /proc/$other/mounts)" "0 1" "mount -N mounts in another namespace"
try "umount -N" umount -N $other "$dir"

# This namespace gets the usual mode of /dev/fuse, and a copy of the program that the user can reach.
home=/run/user/61001
install -d -o 61001 $home $home/mnt
install "$T_BIN/claudefs" /run/user/claudefs
mknod -m 666 /run/fuse c 10 229 && mount --bind /run/fuse /dev/fuse
echo "tester:x:61001:61001::$home:/bin/sh" | cat /etc/passwd - >/run/passwd && mount --bind /run/passwd /etc/passwd
as_user() { env -C $home XDG_RUNTIME_DIR=$home TMPDIR=$home setpriv --reuid 61001 --regid 61001 --clear-groups "$@"; }
by_user() { as_user ../claudefs umount mnt; }
by_root() { claudefs umount $home/mnt; }
by_signal() { kill -TERM "$(pgrep -n -x -U 61001 claudefs)" && wait_for 30 ended; }
dir=$home/mnt
for way in by_user by_root by_signal; do
	if [ ! -u "$(command -v fusermount3)" ]; then
		skip "fusermount3 is not set-uid"
		break
	fi
	try "a user mounts" as_user ../claudefs mount "$CLUSTER_ADDR" mnt
	try "and syncs" as_user ../claudefs sync mnt
	try "unmounted $way" $way
	is "$(mounts)$(ended)" 0 "leaves no mount or client"
done
cluster_end
done_testing
