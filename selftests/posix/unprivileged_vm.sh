#!/bin/bash
# posix/unprivileged on Debian 12's own kernel.
# lane: vm
# timeout: 900
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 6.1
vm_tap_steady --kernel 6.1 --timeout 600 --disk "$T_DIR/scratch,size=8G" -- "$T_TOP/selftests/posix/guest/unprivileged.sh"
done_testing
