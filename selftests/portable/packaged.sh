# packaged.sh: for the cases that install the packages of scripts/portable. Source it after tap.sh.
# shellcheck shell=bash
#
#   portable_make TARGET   makes it with the machine's network, and restarts the case without one
#   root_create            $root becomes a system that has nothing but glibc 2.34
#   in_root COMMAND...     runs the command there
#   root_serve PREFIX      formats and starts a server with the programs below PREFIX in $root
#   root_round_trip PREFIX stores $T_DIR/data as /file through one mount, and reads it through another

build=$(realpath "${T_BIN%/release/bin}") root=$T_DIR/root

portable_make() {
	if [ "${PORTABLE_MADE-}" ]; then
		ip link set lo up && head -c 6000000 /dev/urandom >"$T_DIR/data" || exit
		return
	fi
	[ "$T_ISOLATED" ] || skip_all "no namespaces to install into"
	[ -w /dev/fuse ] || skip_all "no /dev/fuse"
	command -v micromamba >/dev/null || skip_all "make $1 needs micromamba"
	try "make $1" env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL make -C "$T_TOP" B="${build#"$T_TOP/"}" "$1" || exit
	tap_from env PORTABLE_MADE=1 unshare --net --mount "$0"
	done_testing
	exit
}

# A tmpfs, so that the root is a mount point, and nothing remains outside the mount namespace.
root_create() {
	local name
	mkdir "$root" && mount -t tmpfs -o mode=755 root "$root" || exit
	mkdir -p "$root"/{dev,etc,mnt,proc,run,srv,sys,tmp,usr/lib64,var/tmp}
	cp -L "$build"/portable/env/sysroot/lib64/*.so* "$root/usr/lib64"
	ln -s usr/lib64 "$root/lib64"
	# arm64's loader is in /lib.
	[ "$(uname -m)" = x86_64 ] || ln -s usr/lib64 "$root/lib"
	for name in fuse null urandom; do
		touch "$root/dev/$name" && mount --bind "/dev/$name" "$root/dev/$name" || exit
	done
	mount -t proc proc "$root/proc" && mount --rbind /sys "$root/sys" || exit
}
in_root() { env -u TMPDIR -u CLAUDEFS_TLS chroot "$root" "$@"; }

root_serve() {
	try "format" in_root "$1/bin/claudefs" format --size 1G /srv/target || exit
	try "the server starts" in_root "$1/sbin/claudefsd" --target /srv/target --state-dir /srv/state \
		--daemon --pid-file /run/pid --log-file /srv/log || exit
	cleanup stop_pid "$(<"$root/run/pid")" 30
}

root_round_trip() {
	local mount=(in_root "$1/sbin/mount.claudefs" 127.0.0.1:/ /mnt -o) pid
	try "mount" "${mount[@]}" cachedir=/srv/cache1,cachesize=1G || exit
	pid=$(in_root "$1/bin/claudefs" status --json /mnt | grep -m1 -oP '"pid": *\K\d+')
	like "$(grep -ah 'release version' "$(grep -m1 -o '/.*/libc\.so\.6' "/proc/$pid/maps")" | tr -d '\0')" \
		'release version 2\.34' "the client runs on glibc 2.34"
	try "a file is stored" dd if="$T_DIR/data" of="$root/mnt/file" bs=1M conv=fsync
	try "umount" in_root "$1/bin/claudefs" umount /mnt
	try "another mount" "${mount[@]}" cachedir=/srv/cache2,cachesize=1G,nolocal_reads || exit
	try "reads the file" cmp "$T_DIR/data" "$root/mnt/file"
	try "umount" in_root "$1/bin/claudefs" umount /mnt
}
