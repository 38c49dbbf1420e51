#!/bin/bash
# systemd.sh: runs in the guest, with the packages in /share. systemd is the first process of a PID
# namespace, so that this script outlives its shutdown. Prints TAP.
# shellcheck source=selftests/lib/vm_guest.sh
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse && guest_scratch scratch /srv && cd /srv || exit 1
export T_DIR=/srv T_ISOLATED=''
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"

inside() { nsenter --target "$(pgrep -P "$machine")" --mount --pid "$@"; }
active() { inside systemctl -q is-active "$1" 2>/dev/null; }
property() { inside systemctl show --value -p "$2" "$1"; }
retried() { [ "$(property claudefs-mount@b NRestarts)" -gt 10 ]; }
boot() {
	unshare --mount --pid --fork --mount-proc sh -c 'mount -t tmpfs run /run &&
		exec env -i container=test /lib/systemd/systemd --unit=test.target' >>systemd.log 2>&1 &
	machine=$!
	try "$1: the fstab line is mounted" wait_for 240 active mnt-a.mount &&
		try "$1: so is claudefs-mount@b" wait_for 120 active claudefs-mount@b && return
	diag "$(cat systemd.log server.log && inside journalctl -n 60)"
	exit 1
}
shut_down() {
	inside systemctl --no-block --job-mode=replace-irreversibly start poweroff.target
	try "systemd shuts down" wait_for 180 tap_gone "$machine"
}

# None of the host's services and mounts.
rm -rf /{etc,lib}/systemd/system/*.wants /var/lib/man-db/auto-update /usr/sbin/policy-rc.d
try "the packages install" dpkg -i --no-triggers /share/*.deb || exit
mkdir -p /etc/claudefs /mnt/{a,b}
claudefs format --size 2G /srv/target.img >/dev/null
printf '%s\n' '[server]' 'state_dir = /srv/state' 'log_file = /srv/server.log' 'log_level = debug' \
	'[target.0]' 'path = /srv/target.img' >/etc/claudefs/claudefsd.conf
echo AWS_PROFILE=test >/etc/claudefs/claudefsd.env
echo '127.0.0.1:/ /mnt/a claudefs _netdev,nofail,cachedir=/srv/a,cachesize=1G 0 0' >/etc/fstab
printf '%s\n' SOURCE=127.0.0.1:/ DIR=/mnt/b OPTIONS=cachedir=/srv/b,cachesize=1G >/etc/claudefs/b.mount
printf '%s\n' '[Unit]' \
	'Wants=systemd-journald.service remote-fs.target claudefsd.service claudefs-mount@b.service' \
	>/etc/systemd/system/test.target
head -c 8M /dev/urandom >data

boot "first boot"
for unit in mnt-a.mount claudefs-mount@b; do
	like "$(property $unit After)" claudefsd.service "$unit is ordered after the server"
done
pid=$(property claudefsd MainPID)
try "the server has its environment file" inside grep -qz AWS_PROFILE=test "/proc/$pid/environ"
# The scheduler may have ended itself since: this machine is slow, and has one CPU.
try "its scheduler loads under the unit" grep -q 'serving on .* scheduler ext$' server.log
is "$(grep 'keeps its class' server.log)" "" "and takes all its threads"
inside sh -c 'cp /srv/data /mnt/a/a && cp /srv/data /mnt/b/b'
shut_down
rm -rf /srv/{a,b} # the caches

boot "second boot"
try "the dirty data of both mounts was stored" inside sh -c 'cmp /srv/data /mnt/b/a && cmp /srv/data /mnt/a/b'
pid=$(property claudefsd MainPID)
try "the packages install over themselves" inside dpkg -i --no-triggers /share/*.deb
is "$(property claudefsd MainPID)" "$pid" "which leaves the server running"
try "it restarts" inside systemctl restart claudefsd
try "and the mount continues" inside cp /srv/data /mnt/a/c

inside systemctl stop mnt-a.mount claudefs-mount@b claudefsd
inside systemctl --no-block start claudefs-mount@b
try "without a server, a mount is retried beyond the start limit" wait_for 240 retried
inside systemctl start claudefsd
try "and succeeds once there is one" wait_for 120 active claudefs-mount@b
shut_down
done_testing
