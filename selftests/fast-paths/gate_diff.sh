#!/bin/bash
# A gate gives the results of a plain mount: the same random programs run on both, and their
# results, contents and allocated blocks are compared, with the cache on XFS and on ext4. Also what
# a mapping through a gate holds, and that it leaves nothing behind. SEED=, ROUNDS=, KERNELS=.
# lane: vm
# timeout: 2400
# net: host
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
for series in ${KERNELS:-6.12 7}; do
	vm_need "$series"
	vm_kmod "$series"
	vm_tap_steady --kernel "$series" --timeout 1100 --mem 3G --disk "$T_DIR/scratch,size=8G" \
		--disk "$T_DIR/xfs,size=1G" --disk "$T_DIR/ext4,size=1G" \
		-- "$T_TOP/selftests/fast-paths/guest/gate_diff.sh" "${vm_module%/*}/claudefs_gate.ko" \
		"${SEED:-$T_SEED}" "${ROUNDS:-2}"
done
done_testing
