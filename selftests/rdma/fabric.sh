#!/bin/bash
# Verifying writers on faulty soft-RoCE: lost large packets, released programs and port flaps.
# T_PARTS=fabric_large runs only that part of guest/rdma.sh.
# lane: vm
# timeout: 1900
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
UPGRADE_FROM=previous
. "$T_TOP/selftests/upgrade/lib.sh"
vm_need 7
if release_in_history "$T_TOP"; then
	upgrade_begin
	export T_RELEASED_BIN=$release_bin
fi
read -ra parts <<<"${T_PARTS:-fabric_large fabric_released fabric_flaps}"
vm_tap_steady --timeout 1200 --disk "$T_DIR/scratch,size=6G,cache=unsafe" -- \
	"$T_TOP/selftests/rdma/guest/rdma.sh" "${parts[@]}"
done_testing
