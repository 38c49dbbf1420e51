#!/bin/bash
# knfsd.sh UTILS MODULE: runs in the guest. Speaks TAP. Its parts are in knfsd/, or in ganesha/guest/pnfs/ if both
# gateways share them. They work on three views of the directory /data:
#   a   a native mount
#   p   NFS 4.2 from gp, a persistent mount of that directory; root is not squashed
#   n   NFS 4.2 from gn, an ordinary mount of the whole file system; root is squashed
. "$T_TOP/selftests/lib/knfsd_guest.sh"
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

mount_data() { CLUSTER_ADDR=$CLUSTER_ADDR:/data cluster_mount "$@"; }
# Without the client's caches of names and attributes, what is seen depends on the gateway alone.
nfs_mount() { knfsd_mount "$T_DIR/$1" "$2" actimeo=0,lookupcache=none; }
nfs() { claudefs nfs "$@" >/dev/null; }
verify_job() { # NAME DIR OPTION...
	fio --name="$1" --directory="$2" --verify=crc32c --verify_fatal=1 --verify_dump=0 --verify_state_save=0 \
		--randseed=7 --eta=never --fallocate=none --output="$T_DIR/fio.out" "${@:3}"
}

LEASE_MS=20000 cluster_start
mkdir -p gn/data other && touch gn/data/below-the-mount
cluster_mount gn
mkdir -m 1777 gn/data
mount_data a
mount_data gp persist
try "export loads nfsd" nfs export gn 127.0.0.1
like "$(claudefs nfs ls)" "the NFS server is not running" "ls names what is missing"
try "the NFS server starts" knfsd_setup
cleanup umount -afl -t nfs4
exportfs -i -o rw,no_subtree_check,no_root_squash "127.0.0.1:$T_DIR/other"
like "$(claudefs nfs ls)" "no user xattrs: .* claudefs_nfsd" "ls names the missing module"
# As if it were installed.
mkdir -p /run/modprobe.d && echo "install claudefs_nfsd insmod $2" >/run/modprobe.d/claudefs.conf
try "a second export, for several kinds of client" nfs export --no-root-squash gp 127.0.0.0/8 ::1 fd00::/64 '*.invalid'
is "$(claudefs nfs ls | grep -c 'state *exported')" 2 "both are exported"
like "$(claudefs nfs ls --json)" '"user_xattrs":true' "export has loaded the module"
try "and mounted" nfs_mount gp p && nfs_mount gn/data n || exit 1

for part in ${T_PARTS:-exports features copy permissions volumes programs posix handles crowd durable dead_clients deaths up labels}; do
	diag "$part, at $SECONDS s"
	file=$T_TOP/selftests/nfs/guest/knfsd/$part.sh
	[ -e "$file" ] || file=$T_TOP/selftests/ganesha/guest/pnfs/$part.sh
	[ -e "$file" ] || not_ok "the part $part exists"
	# shellcheck source=/dev/null
	. "$file"
done

try "unmounted" umount p n
try "unexported" nfs unexport gp && nfs unexport gn
is "$(cat /proc/sys/fs/leases-enable)" 1 "leases are on again"
try "the module can be unloaded" rmmod claudefs_nfsd
cluster_end
knfsd_stop
done_testing
