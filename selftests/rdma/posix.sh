#!/bin/bash
# The POSIX suite on a mount over soft-RoCE.
# lane: vm
# timeout: 2500
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
vm_tap_steady --timeout 2400 --disk "$T_DIR/scratch,size=6G,cache=unsafe" -- \
	"$T_TOP/selftests/rdma/guest/rdma.sh" posix
done_testing
