#!/bin/bash
# automount.sh: a service of the machine that vm/guest/systemd.sh sets up, with the programs in /share.
# It runs the README's single server under its unit, and automounts it. Prints TAP.
. "$T_TOP/selftests/lib/tap.sh"
stty -onlcr <&1

must() { try "$@" || { diag "$(journalctl -n 60 --no-pager)" && exit 1; }; }
has_trigger() { grep -q " $1 autofs " /proc/mounts; }
is_idle() { ! grep -q '\.claudefs ' /proc/mounts && ! pgrep -f mount.claudefs >/dev/null; }
as_user() { timeout -s KILL 120 setpriv --reuid 2001 --regid 2001 --clear-groups "$@"; }
cycle() { # WHAT DIRECTORY
	must "$1 mounts on first use" as_user cp data "$2/$1"
	must "$1 unmounts when idle, and the client ends" wait_for 120 is_idle
	must "$1 mounts again, with the file intact" as_user cmp data "$2/$1"
	must "$1 unmounts again" wait_for 120 is_idle
}

cp /share/claudefs{,d} /usr/sbin
for helper in mount.claudefs umount.fuse.claudefs umount.fuseblk.claudefs; do ln -sf claudefs /usr/sbin/$helper; done
sed 's|@SBINDIR@|/usr/sbin|' "$T_TOP/deploy/systemd/claudefsd.service" >/etc/systemd/system/claudefsd.service
must "the server starts" claudefs cluster init --start --listen 0.0.0.0 --size 1G /srv/claudefs.img
must "a plain mount" mount -t claudefs 127.0.0.1:/ /mnt/b
install -d -m 1777 /mnt/b /mnt/b/home
must "doctor writes a report" claudefs doctor --report report
try "which has the server's journal" grep -q 'serving on 0.0.0.0' report
umount /mnt/b
head -c 1M /dev/urandom >data

echo '127.0.0.1:/ /mnt/a claudefs _netdev,x-systemd.automount,x-systemd.idle-timeout=3 0 0' >/etc/fstab
systemctl daemon-reload
must "the automount unit starts" systemctl start mnt-a.automount
cycle systemd /mnt/a

printf '%s\n' 'data -fstype=claudefs :127.0.0.2,127.0.0.1:/' 'home -fstype=claudefs,persist :127.0.0.1:/home' >map
echo '/auto file:/srv/map --timeout=3' >master
systemd-run --quiet automount --foreground --verbose /srv/master
must "automount starts" wait_for 60 has_trigger /auto
cycle autofs /auto/data
cycle "autofs with persist and a subdirectory" /auto/home
done_testing
