#!/bin/bash
# RDMA over soft-RoCE: the transport alone, fio on a mount, and TLS.
# lane: vm
# timeout: 900
# parallel: yes
# net: host
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/vm.sh
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
vm_tap --timeout 800 --cpus 1 --disk "$T_DIR/scratch,size=6G,cache=unsafe" -- \
	"$T_TOP/selftests/vm/guest/rdma.sh" link mount tls
done_testing
