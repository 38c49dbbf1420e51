#!/bin/bash
# frozen.sh: a data set and a Python environment on a mount of their snapshot. Warm runs are compared
# with the local file system, and cold ones with the same snapshot on a mount that has opens.
. "$T_TOP/tools/bench/volumes.d/lib.sh"
. "$T_TOP/selftests/lib/snapshot_mount.sh"
unset PYTHONDONTWRITEBYTECODE PYTHONPYCACHEPREFIX
workload=$T_TOP/tools/bench/volumes.d/frozen.py environment=${TORCH_ENV-$T_TOP/build/dl/python-test}
local_fs=$(findmnt -nfo FSTYPE -T .)

epoch() { # DIR THREADS
	"${as_user[@]}" epochbench -t "$2" "$T_DIR/$1/data" "$T_DIR/list" | awk '{ print $4 }'
}
stream() { # DIR
	local us
	us=$(elapsed_us "${as_user[@]}" dd if="$T_DIR/$1/large" of=/dev/null bs=1M status=none) &&
		echo $((MIB * 1000000 / us))
}
import_torch() { elapsed_us "$T_DIR/$1/env/bin/python" -I -c 'import torch'; }
import_row() { # TEXT LABEL BASELINE-LABEL
	awk -v text="$1" -v a="$(median "$2.import")" -v b="$(median "$3.import")" \
		'BEGIN { printf "%-72s %6.2f\n", sprintf("%s: %.2f s to %.2f s", text, a / 1e6, b / 1e6), a / b }' >&3
}

python3 "$workload" write local/data "$FILES" >list && head -c "${MIB}M" /dev/urandom >local/large || exit 1
if [ -x "$environment/bin/python" ]; then
	mkdir local/env
	PYTHONPYCACHEPREFIX=$environment/bytecode "$environment/bin/python" "$workload" needed |
		(cd "$environment" && xargs -d '\n' cp -a --parents -t "$T_DIR/local/env") &&
		import_torch local >/dev/null || exit 1 # that has written the bytecode
else
	echo "import torch is left out: run scripts/deps.sh test, or set TORCH_ENV" >&3
fi
cluster_start "$((4096 + MIB + FILES / 32))M"
cluster_mount a nowsync
cp -a local a/tree && mkdir a/tree/.snap/s && cluster_umount a && sync -f . || exit 1

for ((round = 0; round < ROUNDS; round++)); do
	cluster_mount a cachesize=4G
	snapshot_mount frozen /tree/.snap/s cachesize=4G
	[ "$(mount_status frozen "s['snapshot']['opens_declined']")" = True ] || { claudefs status frozen >&3; exit 1; }
	ln -sfn a/tree/.snap/s opens
	order=(opens frozen)
	((round % 2 == 0)) || order=(frozen opens)
	for label in "${order[@]}"; do
		epoch "$label" 4 >>"$label.cold" && stream "$label" >>"$label.stream" || exit 1
		[ ! -d local/env ] || import_torch "$label" >>"$label-cold.import" || exit 1
	done
	for label in local frozen opens; do
		epoch $label 1 >/dev/null || exit 1
		for _ in 1 2 3; do epoch $label 1 >>$label.warm || exit 1; done
		[ ! -d local/env ] || { import_torch $label >/dev/null && import_torch $label >>$label.import; } || exit 1
	done
	for label in local frozen; do
		python3 "$workload" read $label/data "$FILES" -1 >>$label.python &&
			python3 "$workload" read $label/data "$FILES" 0 >>$label.unbuffered || exit 1
	done
	cluster_umount a
	cluster_umount frozen
done
rate_row "warm epoch, open(2), to $local_fs" op/s frozen.warm local.warm 0.8
rate_row "  to a mount with opens" op/s frozen.warm opens.warm 1
rate_row "warm epoch, Python's open, to $local_fs" op/s frozen.python local.python
rate_row "  with buffering=0" op/s frozen.unbuffered local.unbuffered
rate_row "cold epoch, to a mount with opens" op/s frozen.cold opens.cold 1
rate_row "cold stream, to a mount with opens" MiB/s frozen.stream opens.stream 0.95
if [ -d local/env ]; then
	import_row "warm import torch, to $local_fs" frozen local
	import_row "  to a mount with opens" frozen opens
	import_row "cold import torch, to a mount with opens" frozen-cold opens-cold
fi
finish
