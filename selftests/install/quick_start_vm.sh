#!/bin/bash
# install/quick_start on Debian 12's own kernel.
# lane: vm
# timeout: 1200
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 6.1
vm_tap_steady --kernel 6.1 --timeout 900 --disk "$T_DIR/scratch,size=8G" -- "$T_TOP/selftests/install/guest/quick_start.sh"
done_testing
