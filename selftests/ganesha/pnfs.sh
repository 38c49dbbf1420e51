#!/bin/bash
# The Linux NFS client with NFS-Ganesha gateways: pNFS, NFS 4.2, programs, POSIX and failures.
# T_PARTS="layouts failures" runs only those files of guest/pnfs.
# lane: vm
# timeout: 2700
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
. "$T_TOP/selftests/lib/ganesha.sh"
vm_need 7
ganesha_need
vm_tap_steady --mem 3G --timeout 2400 --disk "$T_DIR/scratch,size=8G" -- "$T_TOP/selftests/ganesha/guest/pnfs.sh"
done_testing
