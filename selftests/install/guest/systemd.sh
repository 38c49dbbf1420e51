#!/bin/bash
# systemd.sh first|second: a service of the machine that vm/guest/systemd.sh sets up, with the released and
# the current packages in /share. The machine reboots when it ends. Prints TAP.
. "$T_TOP/selftests/lib/tap.sh"
stty -onlcr <&1

active() { systemctl -q is-active "$1"; }
property() { systemctl show --value -p "$2" "$1"; }
retried() { [ "$(property claudefs-mount@b NRestarts)" -gt 10 ]; }
is_dirty() { claudefs status --json "$1" | grep -qE '"dirty_bytes": ?[1-9]'; }
is_exported() { claudefs nfs ls | grep -q 'state *exported'; }
must() { try "$@" || { diag "$(journalctl -n 60 --no-pager)" && exit 1; }; }

install_release() {
	must "the released package installs" dpkg -i --no-triggers /share/old/*.deb
	mkdir -p /etc/claudefs
	claudefs format --size 2G target.img >/dev/null
	printf '%s\n' '[server]' 'state_dir = /srv/state' 'log_file = /srv/server.log' 'log_level = debug' \
		'[target.0]' 'path = /srv/target.img' >/etc/claudefs/claudefsd.conf
	printf '%s\n' SOURCE=127.0.0.1:/ DIR=/mnt/b OPTIONS=cachedir=/srv/b,cachesize=1G >/etc/claudefs/b.mount
	must "its server starts" systemctl enable --now claudefsd
	must "and its mount" systemctl enable --now claudefs-mount@b
	head -c 8M /dev/urandom >data
	try "which stores a file" dd if=data of=/mnt/b/released bs=1M conv=fsync
}

upgrade() {
	local -r pid=$(property claudefsd MainPID)
	must "the current packages replace it" dpkg -i --no-triggers --auto-deconfigure /share/new/*.deb
	is "$(property claudefsd MainPID)" "$pid" "which leaves the server running"
	echo AWS_PROFILE=test >/etc/claudefs/claudefsd.env
	sed -i '/^\[server\]/a sched = ext' /etc/claudefs/claudefsd.conf
	must "it restarts" systemctl restart claudefsd
	try "as the new program" cmp "/proc/$(property claudefsd MainPID)/exe" /usr/sbin/claudefsd
	try "with its environment file" grep -qz AWS_PROFILE=test "/proc/$(property claudefsd MainPID)/environ"
	like "$(grep 'serving on' server.log | tail -n 1)" 'scheduler ext$' "its scheduler loads under the unit"
	is "$(cat /sys/kernel/sched_ext/{state,switch_all} | xargs)" "enabled 1" "and schedules the whole machine"
	try "the released client continues" dd if=data of=/mnt/b/upgraded bs=1M conv=fsync
	must "the mount restarts" systemctl restart claudefs-mount@b
}

first() {
	install_release
	upgrade
	echo '127.0.0.1:/ /mnt/a claudefs _netdev,nofail,cachedir=/srv/a,cachesize=1G,writeback_delay=3600 0 0' >/etc/fstab
	systemctl daemon-reload
	must "an fstab line mounts" systemctl start mnt-a.mount
	for unit in mnt-a.mount claudefs-mount@b; do
		like "$(property $unit After)" claudefsd.service "$unit is ordered after the server"
	done
	printf '%s\n' NFS_CLIENTS=127.0.0.1 NFS_OPTIONS=--no-root-squash >>/etc/claudefs/b.mount
	must "the NFS unit starts" systemctl enable --now claudefs-nfs@b
	must "with the NFS server" wait_for 120 is_exported
	cp data /mnt/a/dirty
	try "there is dirty data at the reboot" is_dirty /mnt/a
}

# Both ends are in this cluster, so the one agent both listens and connects.
mirror_a_file() {
	claudefs volume create /mnt/b/primary && head -c 100k data >/mnt/b/primary/file &&
		(umask 077 && claudefs mirror add /mnt/b/replica --replica --address 127.0.0.1 >token) &&
		claudefs mirror add /mnt/b/primary --to token &&
		timeout "$(slow 60)" claudefs mirror sync /mnt/b/primary &&
		cmp /mnt/b/{primary,replica}/file
}

mirror() {
	echo 'OPTIONS="--listen 127.0.0.1"' >/etc/claudefs/mirror.env
	must "the upgrade is finalized" claudefs cluster finalize 127.0.0.1
	must "the mirror agent starts" systemctl start claudefs-mirror
	must "and mirrors a file under the unit's restrictions" mirror_a_file
	systemctl stop claudefs-mirror
	is "$(property claudefs-mirror Result)" success "it stops cleanly"
}

second() {
	must "after the reboot, the fstab line is mounted" wait_for 240 active mnt-a.mount
	must "so is claudefs-mount@b" wait_for 120 active claudefs-mount@b
	for file in released upgraded dirty; do try "the $file file is intact" cmp data /mnt/b/$file; done
	must "the export is back" wait_for 120 active claudefs-nfs@b
	must "and is served" wait_for 120 is_exported
	is "$(property claudefs-nfs@b NRestarts)" 0 "without a failed attempt"
	is "$(</proc/sys/fs/leases-enable)" 0 "without delegations"
	must "an NFS client mounts it" mount -t nfs -o vers=4.2 127.0.0.1:/mnt/b /mnt/nfs
	try "and writes" dd if=data of=/mnt/nfs/by-nfs bs=1M conv=fsync
	try "what the other mount reads" cmp data /mnt/a/by-nfs
	umount /mnt/nfs
	try "stopping the unit" systemctl stop claudefs-nfs@b
	is "$(claudefs nfs ls; exportfs -s)" "" "removes the export"
	mirror

	systemctl stop mnt-a.mount claudefs-mount@b claudefsd
	systemctl --no-block start claudefs-mount@b
	try "without a server, a mount is retried beyond the start limit" wait_for 240 retried
	systemctl start claudefsd
	try "and succeeds once there is one" wait_for 120 active claudefs-mount@b
}

is "$(</proc/1/comm)" systemd "$1 boot: systemd is process 1"
if [ "$1" = first ]; then first; else second; fi
done_testing
