#!/bin/bash
# pnfs.sh: runs in the guest. Speaks TAP. The files in pnfs/ work on three views of one file system:
#   a   a native mount
#   p   NFS 4.2 from the gateway mds, with layouts for the gateways ds1 and ds2; root is not squashed
#   n   NFS 4.2 from the gateway plain, without layouts; root is squashed
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse nfsv4 nfs_layout_nfsv41_files && guest_scratch scratch /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_ISOLATED='' HOME=/mnt/t NFS_GRACE_S=60
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/ganesha.sh"
declare -A port=([mds]=20490 [ds1]=20491 [ds2]=20492 [plain]=20493)

# Without the client's caches of names and attributes, what is seen depends on the gateway alone.
nfs_mount() { # GATEWAY DIR
	mkdir -p "$2" &&
		mount -t nfs -o "vers=4.2,port=${port[$1]},actimeo=0,lookupcache=none" 127.0.0.1:/ "$2"
}
ds_state() { # GATEWAY up|down: what mds has logged last
	grep "data server 127.0.0.1:${port[$1]} is" mds/ganesha.log | tail -n 1 | grep -q "$2\$"
}
tcp_bytes() { # GATEWAY: sent and received on the connections of the kernel, which have low ports
	ss -Htin "dport = :${port[$1]} and sport < :1024" | grep -oE 'bytes_(acked|received):[0-9]+' |
		awk -F: '{n += $2} END {print n + 0}'
}
verify_job() { # NAME DIR OPTION...
	fio --name="$1" --directory="$2" --verify=crc32c --verify_fatal=1 --verify_dump=0 --verify_state_save=0 \
		--eta=never --randseed=7 --fallocate=none --output="$T_DIR/fio.out" "${@:3}"
}

echo N >/sys/module/nfsv4/parameters/directory_delegations # see docs/guide/nfs.md
ip link set lo up
cluster_start
cluster_mount a
chmod 1777 a
NFS_SQUASH=none ganesha_start ds1 "${port[ds1]}"
NFS_SQUASH=none ganesha_start ds2 "${port[ds2]}"
NFS_SQUASH=none NFS_DATA_SERVERS=127.0.0.1:${port[ds1]},127.0.0.1:${port[ds2]} ganesha_start mds "${port[mds]}"
ganesha_start plain "${port[plain]}"
cleanup umount -afl -t nfs4
try "the metadata server is mounted" nfs_mount mds p || exit 1
try "the plain gateway is mounted" nfs_mount plain n || exit 1
wait_for 30 ds_state ds1 up && wait_for 30 ds_state ds2 up

for part in ${T_PARTS:-layouts features permissions programs posix dead_clients failures}; do
	diag "$part, at $SECONDS s"
	# shellcheck source=/dev/null
	. "$T_TOP/selftests/ganesha/guest/pnfs/$part.sh"
done

try "unmounted" umount p n
for gateway in mds plain ds1 ds2; do ganesha_stop $gateway; done
cluster_end
done_testing
