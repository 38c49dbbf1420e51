#!/bin/bash
# RDMA over soft-RoCE: the transport alone, fio on a mount, and TLS.
# T_PARTS="link tls" runs only those parts of guest/rdma.sh.
# lane: vm
# timeout: 1500
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
read -ra parts <<<"${T_PARTS:-link mount tls memlock}"
vm_tap_steady --timeout 800 --disk "$T_DIR/scratch,size=6G,cache=unsafe" -- \
	"$T_TOP/selftests/rdma/guest/rdma.sh" "${parts[@]}"
done_testing
