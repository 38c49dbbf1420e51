#!/bin/bash
# Runs in the guest: brings the CXL memory online as node 1 and starts a server on it. Speaks TAP.
. "$T_TOP/selftests/lib/vm_guest.sh"
cxl=/sys/bus/cxl/devices node=/sys/devices/system/node/node1 addr=127.0.0.1:9510 n=0 bad=0
check() { # NAME COMMAND...
	if "${@:2}"; then echo "ok $((++n)) - $1"; else echo "not ok $((++n)) - $1"; bad=1; fi
}
await() {
	for _ in {1..300}; do "$@" >/dev/null 2>&1 && return; sleep 0.2; done
	return 1
}
online_cxl() {
	local decoder region size=$((256 << 20))
	echo online_movable >/sys/devices/system/memory/auto_online_blocks
	guest_modules cxl_acpi cxl_pci cxl_mem dax_cxl kmem && await compgen -G "$cxl/endpoint*/decoder*.0" || return
	decoder=$(compgen -G "$cxl/endpoint*/decoder*.0")
	region=$(cat "$cxl/decoder0.0/create_ram_region")
	echo "$region" >"$cxl/decoder0.0/create_ram_region" &&
		echo 256 >"$cxl/$region/interleave_granularity" &&
		echo 1 >"$cxl/$region/interleave_ways" &&
		echo "$size" >"$cxl/$region/size" &&
		echo ram >"$decoder/mode" &&
		echo "$size" >"$decoder/dpa_size" &&
		echo "${decoder##*/}" >"$cxl/$region/target0" &&
		echo 1 >"$cxl/$region/commit" &&
		echo "$region" >/sys/bus/cxl/drivers/cxl_region/bind &&
		await grep -q 'MemTotal: *[1-9]' "$node/meminfo"
}
configure() { # NODE
	printf '[server]\nlisten = %s\nstate_dir = /mnt/state\nmeta_numa_node = %s\n[target.0]\npath = /mnt/store.img\n' "$addr" "$1" >/mnt/conf
}
refused() { ! "$T_BIN/claudefsd" --config /mnt/conf >/mnt/log 2>&1 && grep -q 'node 7 does not exist' /mnt/log; }
status_names_node() { "$T_BIN/claudefs" status --json "$addr" | grep -q '"meta_numa_node": *1\b'; }

guest_scratch scratch /mnt && mkdir /mnt/state && "$T_BIN/claudefs" format --size 512M /mnt/store.img >/dev/null || exit 1
check "CXL memory is online as node 1" online_cxl
[ "$bad" = 0 ] || { dmesg | grep -i cxl | tail | sed 's/^/# /'; exit 1; }
check "it has no CPU" test -z "$(cat "$node/cpulist")"
configure 7
check "a node that does not exist is refused" refused
configure 1
"$T_BIN/claudefsd" --config /mnt/conf >/mnt/log 2>&1 &
server=$!
check "status finds the state on node 1" await status_names_node
check "the kernel has the LMDB pages there" grep -q 'data\.mdb.* N1=' "/proc/$server/numa_maps"
check "and heap pages" grep -q 'anon=.* N1=' "/proc/$server/numa_maps"
kill "$server"
check "the server stops" wait "$server"
[ "$bad" = 0 ] || sed 's/^/# /' /mnt/log
echo "1..$n"
[ "$bad" = 0 ]
