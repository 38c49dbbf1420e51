#!/bin/bash
# gate.sh: an ordinary file that passes through a gate, in the test VM.
. "$T_TOP/tools/bench/kernel.d/lib.sh"

[ "$MODULES" ] || not_measured "${CLAUDEFS_NO_VM:-the module was not built}"
boot_vm --disk "$T_DIR/scratch,size=4G" -- \
	tools/bench/kernel.d/gate_guest.sh "$MODULES/claudefs_gate.ko" -s 32 -r "$ROUNDS"
finish
