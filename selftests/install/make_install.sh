#!/bin/bash
# What `make install` puts in place works as it stands: programs, pages, completion and units refer to where they are, and with
# the helpers in /sbin an fstab line is mounted once however often `mount -a` runs, and umount(8) returns when all is saved.
# lane: gate
# timeout: 400
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "no process stands behind a bind mount"
[ "$T_ISOLATED" ] || skip_all "no mount namespace to install into"
cluster_need
root=$T_DIR/root mnt=$T_DIR/mnt
install_it() { (unset MAKEFLAGS MFLAGS MAKELEVEL && make -C "$T_TOP" B="${T_BIN%/release/bin}" DESTDIR="$root" PREFIX=/usr/local install); }
try "make install" install_it || exit
fails "no place is left open in what was installed" "" grep -rl '@[A-Z]*DIR@' "$root"
# the machine's /usr with ours over it, seen by this case alone
mount -t overlay -o "lowerdir=$root/usr:/usr" none /usr || skip_all "no overlay over /usr"
hash -r
for page in "$T_TOP"/docs/man/*.scd; do
	page=$(basename "$page" .scd)
	[ -s "/usr/local/share/man/man${page##*.}/$page" ] || not_ok "$page is installed"
done
try "the example is a configuration" /usr/local/sbin/claudefsd --config /usr/local/share/doc/claudefs/examples/claudefsd.conf.example \
	--check-config
programs=$(sed -n 's/^ExecStart=\([^ ]*\).*/\1/p' /usr/local/lib/systemd/system/claudefs*.service)
for program in $programs; do
	try "a unit starts $program, which is there" "$program" --help
done

if command -v systemd-escape >/dev/null; then
	printf '%s 0 0\n' 'a:/ /mnt/a\040b-c claudefs ro,_netdev' 'a:/ /early claudefs ro' 'a:/ /nfs nfs _netdev' >fstab
	try "the generator runs" env SYSTEMD_FSTAB=fstab /usr/local/lib/systemd/system-generators/claudefs-generator units
	is "$(grep -rl '^After=.*claudefsd.service' units)" 'units/mnt-a\x20b\x2dc.mount.d/claudefs.conf' \
		"it orders ClaudeFS network mounts after the server"
fi

mount -t tmpfs none /run # for utab
cluster_start
mkdir "$mnt" cache
cleanup umount -l "$mnt"
echo "127.0.0.1:/ $mnt claudefs _netdev,cachedir=$T_DIR/cache,cachesize=1G,log=$T_DIR/client-fstab.log 0 0" >fstab
mounts() { awk -v m="$mnt" '$5 == m' /proc/self/mountinfo | wc -l; }
try "mount -a" mount -a -T fstab
is "$(mounts)" 1 "mounts it"
try "mount -a once more" mount -a -T fstab
is "$(mounts)" 1 "leaves it as it is"
is "$(findmnt -n -o TARGET --source 127.0.0.1:/)" "$mnt" "it is found by its source in fstab"
like "$(findmnt -m -n -o OPTIONS "$mnt")" _netdev "systemd can see that it needs the network"
dd if=/dev/urandom of=data bs=1M count=24 status=none
cp data "$mnt/data"
try "umount(8)" umount "$mnt"
is "$(mounts) $(pgrep -xc claudefs)" "0 0" "has unmounted, and waited for the mount's process"
try "mount by the mount point alone" mount -T fstab "$mnt"
try "all was saved" cmp data "$mnt/data"
try "umount -a -t" umount "$mnt"
cluster_end
done_testing
