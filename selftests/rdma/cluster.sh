#!/bin/bash
# Three servers over soft-RoCE: link loss and return under load, and a rebuild.
# lane: vm
# timeout: 900
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
vm_tap_steady --timeout 800 --disk "$T_DIR/scratch,size=6G,cache=unsafe" -- \
	"$T_TOP/selftests/rdma/guest/rdma.sh" cluster
done_testing
