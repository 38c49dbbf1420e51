# knfsd_guest.sh: the kernel's NFS server in the test machine. Source it first, as
#   . knfsd_guest.sh UTILS ARGUMENT...
# where UTILS is the part "nfs" of the machine. The script starts again with its root on the drive
# "scratch", because NFS 4 exports the path from the root, and the guest's own cannot be exported.
# shellcheck shell=bash
#
#   knfsd_setup              starts the helper daemons, and the server
#   knfsd_start, knfsd_stop  what nfs-server.service does
#   knfsd_mount PATH DIR [OPTIONS]
#   knfsd_count DIR OP       prints how many such requests the NFS mount at DIR has sent
#   knfsd_errors DIR OP      and how many of them have failed
. "$T_TOP/selftests/lib/vm_guest.sh"
if [ ! -d /gateway ]; then
	guest_modules fuse nfsv4 && guest_scratch scratch /mnt && mkdir /mnt/gateway || exit 1
	for entry in /*; do
		if [ -L "$entry" ]; then
			cp -P "$entry" /mnt
		elif [ -d "$entry" ] && [ "$entry" != /mnt ]; then
			mkdir -p "/mnt$entry" && mount --rbind "$entry" "/mnt$entry" || exit 1
		fi
	done
	exec chroot /mnt "$0" "$@"
fi
cd /gateway || exit 1
export T_DIR=/gateway HOME=/gateway T_ISOLATED='' PATH=$T_BIN:$1/usr/sbin:/usr/sbin:/usr/bin
export LD_LIBRARY_PATH=$1/usr/lib/x86_64-linux-gnu
export CLUSTER_RELEASE_S=10 # for cluster_umount: the kernel releases an export asynchronously
ln -sf "$1/usr/sbin/mount.nfs" /sbin/mount.nfs # mount(8) ignores PATH
mkdir -p /run/rpc_pipefs /var/lib/nfs/v4recovery
touch /etc/exports /var/lib/nfs/etab /var/lib/nfs/rmtab

knfsd_setup() {
	modprobe nfsd && mount -t rpc_pipefs rpc_pipefs /run/rpc_pipefs && mount -t nfsd nfsd /proc/fs/nfsd &&
		nfsdcld && rpc.mountd --no-nfs-version 3 && knfsd_start
}
knfsd_start() { exportfs -r; rpc.nfsd -N 3 -V 4.2 --grace-time 10 8; }
knfsd_stop() { rpc.nfsd 0 && exportfs -au && exportfs -f; }
knfsd_mount() { mkdir -p "$2" && mount.nfs4 "127.0.0.1:$1" "$2" -o "vers=4.2${3:+,$3}"; }
knfsd_statistic() { # DIR OP COLUMN
	awk -v dir="$T_DIR/$1" -v op="$2:" -v column="$3" \
		'$1 == "device" {here = $5 == dir} here && $1 == op {print $column}' /proc/self/mountstats
}
knfsd_count() { knfsd_statistic "$1" "$2" 2; }
knfsd_errors() { knfsd_statistic "$1" "$2" 10; }
