#!/bin/bash
# luks.sh first|second: a service of the machine that vm/guest/systemd.sh sets up. /share has the
# programs, the bucket, and the command blocks of the encryption guide. Prints TAP.
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/encryption/lib.sh"

stty -onlcr <&1
MARKER=$(</share/marker) s3_dir=/share/s3 T_POLL_SECONDS=1
config=/etc/claudefs/claudefsd.conf

must() { try "$@" || { diag "$(journalctl -n 40 --no-pager)" && exit 1; }; }
guide() { must "the guide $2" bash -e "/share/block$1"; }
all_is_encrypted() {
	claudefs health | grep -qxF "$(sed -n 's/^    encrypted/encrypted/p' "$T_TOP/docs/guide/encryption.md")"
}
read_back() { # WHEN
	must "a mount accepts a cache on LUKS" mount -t claudefs \
		-o encryption=required,cachedir=/var/lib/claudefs/cache 127.0.0.1:/ /mnt/claudefs
	must "the files are intact $1" has_markers /mnt/claudefs
	umount /mnt/claudefs
}

first() {
	cp /share/claudefs{,d} /usr/sbin
	for helper in mount.claudefs umount.fuse{,blk}.claudefs; do ln -sf claudefs "/usr/sbin/$helper"; done
	sed 's|@SBINDIR@|/usr/sbin|' "$T_TOP/deploy/systemd/claudefsd.service" >/etc/systemd/system/claudefsd.service
	rm -rf /etc/claudefs /etc/crypttab
	must "the drives appear" wait_for 60 test -b /dev/nvme0n1 -a -b /dev/nvme1n1
	guide 1 "encrypts the drives"
	guide 2 "creates the cluster"
	guide 3 "creates the key"
	printf '%s\n' '[s3]' "endpoint = $S3_ENDPOINT" "bucket = $S3_BUCKET" >>$config
	env | grep '^AWS_.*KEY' >/etc/claudefs/claudefsd.env
	truncate -s 256M plain.img
	fails "the server refuses a plain target" 'target .*plain.img is not on LUKS2' \
		claudefsd --config $config --target plain.img
	guide 4 "starts and mounts"
	write_markers /mnt/claudefs
	must "the data is uploaded" claudefs s3 flush /mnt/claudefs
	guide 5 "takes a backup"
	cp /var/backups/claudefs.meta /share
	fails "a plain target cannot be added" 'is not on LUKS2' claudefs target add /srv/plain.img
	umount /mnt/claudefs
}

second() {
	must "the server starts by itself, and health says what the guide shows" wait_for 60 all_is_encrypted
	read_back "after a reboot"
	guide 6 "creates another key"
	guide 7 "changes the key"
	systemctl stop claudefsd systemd-cryptsetup@data0.service
	rm -r /var/lib/claudefs/* /etc/claudefs/cluster.key
	read -r _ device key _ < <(grep ^data0 /etc/crypttab)
	must "the target is erased" cryptsetup luksFormat --pbkdf pbkdf2 --pbkdf-force-iterations 1000 \
		--uuid "${device#UUID=}" "$(findfs "$device")" "$key"
	systemctl start systemd-cryptsetup@data0.service
	grep ^dd /share/block1 | bash 2>/dev/null
	guide 8 "restores from the bucket and the new key"
	read_back "after the restore"
}

s3_start fake
if [ "$1" = first ]; then first; else second; fi
done_testing
