#!/bin/bash
# matrix.sh: the instructions of application patterns on each fast path, in the test VM.
. "$T_TOP/tools/bench/kernel.d/lib.sh"

[ "$MODULES" ] || not_measured "${CLAUDEFS_NO_VM:-the modules were not built}"
# With count_in_vm, the clock would jump while the guest waits for its disk, and leases would lapse.
VM_ACCEL=tcg,thread=single boot_vm --cpus 1 --qemu -icount --qemu shift=0,sleep=on \
	--mem 3G --disk "$T_DIR/scratch,size=8G" -- selftests/fast-paths/guest/matrix/run.sh "$MODULES" bench
finish
