#!/bin/bash
# Persistent mounts on Linux 6.12, which has neither FUSE_NOTIFY_INC_EPOCH nor SYNCFS for fuseblk.
# lane: vm
# timeout: 3600
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 6.12
vm_tap_steady --kernel 6.12 --timeout 3000 --disk "$T_DIR/scratch,size=8G" -- \
	"$T_TOP/selftests/vm/guest/in_turn.sh" persist/{detached,recall,writes,upgrade}
done_testing
