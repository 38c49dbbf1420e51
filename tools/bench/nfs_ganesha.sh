#!/bin/bash
# nfs_ganesha.sh [MIB [STREAMS]]: sequential I/O through the NFS-Ganesha gateway, beside a native mount
# and Ganesha exporting ext4. Each of STREAMS (4) files has MIB (256) MiB. ROUNDS (3) gives the median.
#
# Writes end with a commit, and reads start with empty caches. The client is the kernel's (NFS 4.1), or
# nfs_stream.py if the kernel has none. All runs in new namespaces, with its data in build/, which
# must be on ext4. Exits 1 if the gateway is below 0.7 times the slower of the other two.
set -u -o pipefail
cd "$(dirname "$0")/../.." || exit 1
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin T_TOP=$PWD T_BIN=${T_BIN:-$PWD/build/release/bin} T_ISOLATED=net
mib=${1:-256} streams=${2:-4} rounds=${ROUNDS:-3}
die() { echo "nfs_ganesha: $*" >&2; exit 2; }

if [ -z "${BENCH_NS-}" ]; then
	[[ $#:$mib:$streams:$rounds =~ ^[0-2](:[1-9][0-9]{0,5}){3}$ ]] || die "usage: nfs_ganesha.sh [MIB [STREAMS]]"
	[ "$(id -u)" = 0 ] || die "needs root (namespaces)"
	make -s --no-print-directory fsal >&2 || die "cannot build the FSAL"
	dpkg -s nfs-ganesha-vfs >/dev/null 2>&1 || die "the package nfs-ganesha-vfs is not installed"
	modprobe -q nfsv4 2>/dev/null
	! grep -qs Y /sys/module/nfsv4/parameters/directory_delegations ||
		die "set the parameter directory_delegations of the module nfsv4 to N: see docs/guide/pnfs.md"
	T_DIR=$(mktemp -d "${BENCH_DIR:-$PWD/build}/bench.XXXXXX") || exit 2
	trap 'rm -rf --one-file-system "$T_DIR"' EXIT
	[ "$(findmnt -no FSTYPE -T "$T_DIR")" = ext4 ] || die "$T_DIR is not on ext4: set BENCH_DIR"
	BENCH_NS=1 T_DIR=$T_DIR unshare -m -n -p -f --mount-proc --kill-child "tools/bench/${0##*/}" "$@"
	exit
fi

cd "$T_DIR" || exit 2
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/ganesha.sh
. "$T_TOP/selftests/lib/ganesha.sh"
tap_done=1 client=python
! grep -qw nfs4 /proc/filesystems || client=kernel

attach() { # native|gateway|ext4: with empty caches
	local port=2049
	rm -rf "$1"
	case $1 in
	native) cluster_mount m; return ;;
	gateway) NFS_SQUASH=none ganesha_start gateway $port ;;
	ext4)
		find data -type f -exec dd if={} iflag=nocache count=0 status=none \;
		NFS_SQUASH=none NFS_PLUGINS=$T_DIR/plugins NFS_PATH=$T_DIR/data NFS_FSAL_BLOCK='Name = VFS;' \
			ganesha_start ext4 $port
		;;
	esac
	[ $client = python ] || mount -t nfs -o vers=4.1,port=$port 127.0.0.1:/ m || die "cannot mount $1"
}
detach() {
	if [ "$1" = native ]; then cluster_umount m; return; fi
	[ $client = python ] || umount m
	"$GANESHA" stop "$1"
}
transfer() { # SYSTEM write|read FILE
	case $1:$client:$2 in
	native:*:write | *:kernel:write) dd if=source/data of="m/$3" bs=1M conv=fsync status=none ;;
	native:*:read | *:kernel:read) dd if="m/$3" of=/dev/null bs=1M status=none ;;
	*) PYTHONPATH=$T_TOP/selftests/lib python3 -BS "$T_TOP/tools/bench/nfs_stream.py" "$2" "$3" "$mib" ;;
	esac
}
measure() { # SYSTEM write|read: appends MiB/s to a file of that name
	local i start_us pids=()
	attach "$1"
	start_us=${EPOCHREALTIME/./}
	for ((i = 0; i < streams; i++)); do
		transfer "$1" "$2" "$1.$i" &
		pids+=($!)
	done
	for i in "${pids[@]}"; do wait "$i" || die "$1: a $2 failed"; done
	echo $((mib * streams * 1000000 / (${EPOCHREALTIME/./} - start_us))) >>"$1.$2"
	detach "$1"
}
median() { sort -n "$1" | sed -n "$(((rounds + 1) / 2))p"; }

mkdir source data plugins m
ln -s "$NFS_PLUGINS/bind_address.so" /usr/lib/*/ganesha/libfsalvfs.so plugins
mount -t tmpfs -o "size=$((mib + 1))M" tmpfs source && head -c "${mib}M" /dev/urandom >source/data || exit 2
cluster_start "$((4 * mib * streams + 2048))M"
for ((round = 0; round < rounds; round++)); do
	for system in native gateway ext4; do
		measure $system write
		measure $system read
	done
	cluster_mount m && rm -f m/* data/* && cluster_umount m
done

echo "NFS-Ganesha, $client client, $streams x $mib MiB, MiB/s; $(nproc) CPUs, load $(cut -d' ' -f1 /proc/loadavg)"
for op in write read; do echo "$op $(median native.$op) $(median ext4.$op) $(median gateway.$op)"; done | awk '
	BEGIN {printf "%-6s %8s %13s %8s %6s\n", "", "native", "Ganesha/ext4", "gateway", "ratio"}
	{
		slower = $2 < $3 ? $2 : $3
		ratio = slower ? $4 / slower : 0
		missed += ratio < 0.7
		printf "%-6s %8d %13d %8d %6.2f  target 0.70 %s\n", $1, $2, $3, $4, ratio, ratio < 0.7 ? "MISSED" : "met"
	}
	END {exit missed > 0}'
