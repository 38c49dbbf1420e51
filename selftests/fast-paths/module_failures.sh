#!/bin/bash
# Each system call that sets up a gate, the BPF program or the scheduler fails in turn. The mount
# works all the same, and the server either runs or says why not. T_STRIDE=1 omits no call.
# lane: vm
# timeout: 3000
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
vm_kmod 7
vm_tap --cpus 1 --timeout 2800 --disk "$T_DIR/scratch,size=8G,cache=unsafe" \
	-- "$T_TOP/selftests/fast-paths/guest/setup_failures.sh" "${vm_module%/*}"
done_testing
