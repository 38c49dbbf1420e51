#!/bin/bash
# ganesha.sh: sequential I/O through the NFS-Ganesha gateway, beside a native mount and Ganesha
# exporting ext4. Writes end with a commit, and reads start with empty caches. The client is the
# kernel's (NFS 4.1), or stream.py if the kernel has none.
. "$T_TOP/tools/bench/harness/part.sh"
. "$T_TOP/selftests/lib/ganesha.sh"

[ "$(findmnt -no FSTYPE -T .)" = ext4 ] || die "$T_DIR is not on ext4: use --dir"
modprobe -q nfsv4
! grep -qs Y /sys/module/nfsv4/parameters/directory_delegations ||
	die "set the parameter directory_delegations of the module nfsv4 to N: see docs/guide/nfs.md"
mib=$STREAM_MIB streams=${STREAMS:?} client=python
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
	native:*:write | *:kernel:write) write_copy source/data "m/$3" ;;
	native:*:read | *:kernel:read) read_whole "m/$3" ;;
	*) PYTHONPATH=$T_TOP/selftests/lib python3 -BS "$T_TOP/tools/bench/nfs.d/stream.py" "$2" "$3" "$mib" ;;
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
write_and_read() { # SYSTEM
	measure "$1" write
	measure "$1" read
	cluster_mount m && rm -f m/* data/* && cluster_umount m
}

mkdir source data plugins m
ln -s "$NFS_PLUGINS/bind_address.so" /usr/lib/*/ganesha/libfsalvfs.so plugins
mount -t tmpfs -o "size=$((mib + 1))M" tmpfs source && head -c "${mib}M" /dev/urandom >source/data || exit 2
cluster_start "$((4 * mib * streams + 2048))M"
cluster_mount m && user_dir m data && cluster_umount m
take_turns write_and_read native gateway ext4
echo "NFS-Ganesha, $client client, $streams x $mib MiB, MiB/s" >&3
for op in write read; do
	gateway=$(median gateway.$op) native=$(median native.$op) ext4=$(median ext4.$op)
	row "$op: $gateway; native $native, Ganesha on ext4 $ext4" \
		"$gateway" $((native < ext4 ? native : ext4)) '>=' 0.7
done
finish
