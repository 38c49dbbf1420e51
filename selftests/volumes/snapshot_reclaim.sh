#!/bin/bash
# Linux 6.16 can deadlock in reclaim on a mount that declines opens. A mount of a snapshot guards
# against that, or keeps its opens.
# lane: vm
# timeout: 900
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 6.16
vm_tap_steady --kernel 6.16 --timeout 600 --disk "$T_DIR/scratch,size=4G,cache=unsafe" -- "$T_TOP/selftests/volumes/guest/snapshot_reclaim.sh"
done_testing
