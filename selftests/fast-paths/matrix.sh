#!/bin/bash
# No fast path fetches more than 1.1 times the bytes of the plain path, for any application pattern.
# `make bench NAME=kernel ARGS=matrix` counts the instructions of the same matrix.
# lane: vm
# timeout: 1800
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
vm_kmod 7
vm_tap_steady --timeout 1600 --mem 3G --disk "$T_DIR/scratch,size=8G" \
	-- "$T_TOP/selftests/fast-paths/guest/matrix/run.sh" "${vm_module%/*}" test
done_testing
