#!/bin/bash
# gate_diff.sh MODULE SEED ROUNDS: runs in the guest; see ../gate_diff.sh.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse xfs && guest_scratch scratch /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_ISOLATED=''
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
module=$1 first_seed=$2 rounds=$3
OPERATIONS=250
LEASE_MS=30000 T_START_SECONDS=90
kernel=$(uname -r)

counter() { "$T_BIN/claudefs" status --json "$T_DIR/$1" | grep -oP "\"$2\": *\K[0-9]+"; } # MOUNT KEY
has_no_gate() { [ "$(counter "$1" gates)" = 0 ]; }
trace() { # MOUNT SEED
	"$T_PROGS/maptrace" "$2" "$OPERATIONS" "$T_DIR/$1/$1.$2" "peer/$1.$2" >"$1.trace" 2>&1
	echo "exit $?" >>"$1.trace"
}
huge_mapped_kib() { awk '$1 == "FilePmdMapped:" { print $2 }' /proc/meminfo; }

try "$kernel: the module loads" insmod "$module"
mkdir cache-xfs cache-tmpfs
mount -t tmpfs -o huge=always none cache-tmpfs
try "an XFS for a cache" mkfs.xfs -qf "$(guest_drive xfs)"
mount "$(guest_drive xfs)" cache-xfs
guest_scratch ext4 cache-ext4
chmod 700 cache-*
for cache in xfs ext4 tmpfs; do
	mkdir cache-$cache/alone
	tap_from "$T_PROGS/gates" "$T_DIR/cache-$cache/alone" collapsed stores synced updates
done
cluster_start
cluster_mount plain passthrough=off
cluster_mount peer passthrough=off
cluster_mount xfs pass_min=0
cluster_mount tmpfs pass_min=0
cluster_mount ext4 pass_min=0,cachesize=16M # so that the cache file is emptied under the mappings

for seed in $(seq "$first_seed" $((first_seed + rounds - 1))); do
	trace plain "$seed"
	like "$(tail -n 2 plain.trace)" $'^stored .* blocks\nexit 0$' "seed $seed runs on a plain mount"
	for cache in xfs ext4; do
		trace $cache "$seed"
		is "$(diff plain.trace $cache.trace | head -n 20)" "" "... and alike through a gate on $cache"
	done
done
is "$(counter xfs gate_files) $(counter ext4 gate_files)" "$rounds $rounds" "each file had a gate"
for cache in xfs ext4 tmpfs; do
	tap_from "$T_PROGS/mappings" "$T_DIR/$cache"
	try "$cache: no gate is left" wait_for 30 has_no_gate $cache
done
is "$(counter plain passthrough)" 0 "the plain mount passed no open through"

for name in plain peer xfs ext4 tmpfs; do cluster_umount $name; done
cluster_end
try "no file of the caches is left open" umount cache-{xfs,ext4,tmpfs}
is "$(huge_mapped_kib)" 0 "no huge page is left mapped"
done_testing
