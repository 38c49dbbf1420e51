#!/bin/bash
# memory.sh: the proportional set size of the mounter and its clients, for each volume. It leaves out
# the kernel's memory and the page cache.
. "$T_TOP/tools/bench/harness/part.sh"
. "$T_TOP/selftests/lib/csi.sh"

family_memory() { # PID
	local child
	cat "/proc/$1/smaps_rollup"
	for child in $(pgrep -P "$1"); do family_memory "$child"; done
}
report() { # TEXT ROLE DIVISOR
	family_memory "$(<"$2.pid")" |
		awk -v text="$1" -v n="$3" '/^Pss:/ { kib += $2 } END { printf "%-72s %6.1f\n", text, kib / n / 1024 }' >&3
}

csi_need
cluster_start 16G
for role in controller mounter node; do csi_start $role --period 300; done
for ((i = 0; i < VOLUMES; i++)); do
	id=$(csi_create "v$i" 64) && csi_stage "$id" || exit 1
done
report "MiB for each of $VOLUMES volumes, idle" mounter "$VOLUMES"
for dir in stage/*; do
	touch "$dir"/{1..100} && dd if=/dev/zero of="$dir/large" bs=1M count=16 conv=fsync || exit 1
done
report "MiB for each, after creating 100 files and writing 16 MiB" mounter "$VOLUMES"
report "MiB of the node's driver" node 1
report "MiB of the controller" controller 1
for role in node mounter controller; do csi_stop $role; done
finish
