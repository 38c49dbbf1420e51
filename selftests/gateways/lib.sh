# lib.sh: runs the blocks of docs/guide/smb-s3.md on one machine. Source it after tap.sh.
# shellcheck shell=bash
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/guide/blocks.sh"

OWNER=daemon # an account that every system has

block() { guide_block smb-s3 "$@" | sed "s|/mnt/data|$T_DIR/gateway|"; } # HEADING [NUMBER]

mount_gateway() { cluster_mount gateway "$(block "The mount" | grep -oP -- '-o \K\S+')"; }

# The directory `proj` is a nowsync volume, and `other` is a second mount.
gateway_begin() {
	cluster_real || skip_all "this needs a server"
	LEASE_MS=3000
	cluster_start
	cluster_mount other
	claudefs volume create other/proj >/dev/null && claudefs volume nowsync other/proj >/dev/null &&
		chown $OWNER: other/proj || exit 1
	mount_gateway
	head -c 5M /dev/urandom >data
}
