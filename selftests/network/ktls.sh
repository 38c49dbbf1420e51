#!/bin/bash
# kTLS, which the host's kernel may lack: see guest/ktls.sh, and guest/ktls_rekey.sh for older kernels.
# lane: vm
# timeout: 2100
# net: host
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7 6.12 6.1
vm_tap_steady --timeout 800 --disk "$T_DIR/scratch,size=8G,cache=unsafe" -- "$T_TOP/selftests/network/guest/ktls.sh"
for kernel in 6.12 6.1; do
	vm_tap_steady --kernel $kernel --timeout 600 --disk "$T_DIR/scratch,size=8G,cache=unsafe" -- \
		"$T_TOP/selftests/network/guest/ktls_rekey.sh"
done
done_testing
