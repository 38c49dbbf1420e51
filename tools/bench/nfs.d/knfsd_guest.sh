#!/bin/bash
# knfsd_guest.sh UTILS ROUNDS MIB COPY_MIB: the part "knfsd" of the benchmark `nfs`, in the test VM.
# Writes end with fsync. Reads start with empty page caches, in the NFS client and the gateway.
. "$T_TOP/selftests/lib/knfsd_guest.sh"
. "$T_TOP/tools/bench/harness/part.sh"
rounds=$2 mib=$3 copy_mib=$4 tap_done=1
exec 3>&1

timed() { elapsed_us "${@:2}" >>"$1" || exit 1; } # FILE COMMAND...
rate() { echo $((mib * 1000000 / $(median "$1"))); }
# cp(1) calls copy_file_range(2).
copy_on_server() { "${as_user[@]}" cp "$T_DIR/$1" "$T_DIR/$2" && sync "$2"; }

mkdir source disk && mount -t tmpfs tmpfs source && head -c 4M /dev/urandom >source/block || exit 1
for ((i = 0; i < mib; i += 4)); do cat source/block; done | head -c "${mib}M" >source/data
cluster_start "$((4 * (copy_mib + mib) + 2048))M"
cluster_mount native
user_dir disk native native/{ordinary,persistent}
CLUSTER_ADDR=$CLUSTER_ADDR:/ordinary cluster_mount ordinary
CLUSTER_ADDR=$CLUSTER_ADDR:/persistent cluster_mount persistent persist
knfsd_setup || exit 1
exportfs -i -o rw,sync,no_subtree_check,no_root_squash "127.0.0.1:$T_DIR/disk"
for export in ordinary persistent; do claudefs nfs export --no-root-squash $export 127.0.0.1 >/dev/null || exit 1; done
for export in disk ordinary persistent; do
	knfsd_mount "$T_DIR/$export" nfs-$export && write_copy source/block nfs-$export/warm ||
		exit 1
done

for ((round = 0; round < rounds; round++)); do
	for dir in native nfs-{disk,ordinary,persistent}; do
		timed "$dir.write" write_copy source/data "$dir/file"
		evict_pages "$dir/file" "${dir#nfs-}/file"
		timed "$dir.read" read_whole "$dir/file"
		[ $round != 0 ] || cmp source/data "$dir/file" || exit 1
		rm "$dir/file"
	done
done
echo "knfsd, Linux $(uname -r), $mib MiB; MiB per second of a clock that counts instructions"
for op in write read; do
	native=$(rate native.$op) ext4=$(rate nfs-disk.$op)
	for export in ordinary persistent; do
		row "$op, $export mount: $(rate nfs-$export.$op); native $native, knfsd on ext4 $ext4" \
			"$(rate nfs-$export.$op)" $((native < ext4 ? native : ext4)) '>=' 0.7
	done
done

# Emulated writes are slow, so the source repeats one piece, by copy_file_range(2).
cp source/data native/piece && python3 -c "import os
piece, large = os.open('native/piece', os.O_RDONLY), os.open('native/persistent/large', os.O_WRONLY | os.O_CREAT)
left = $copy_mib << 20
while left:
    left -= os.copy_file_range(piece, large, left, 0)" || exit 1
timed server copy_on_server nfs-persistent/large nfs-persistent/by-server
timed client write_copy nfs-persistent/large nfs-persistent/by-client
[ "$(stat -c %s native/persistent/by-server)" = $((copy_mib << 20)) ] || exit 1
row "copy of $copy_mib MiB: on the server $(($(<server) / 1000)) ms, through the client $(($(<client) / 1000)) ms" \
	"$(<server)" "$(<client)" '<=' 0.05
umount -a -t nfs4
knfsd_stop
