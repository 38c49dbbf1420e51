#!/bin/bash
# The kernel's NFS server exports a mount: who installs nothing has the same files.
# lane: vm
# timeout: 900
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7 nfs
vm_tap_steady --timeout 600 --disk "$T_DIR/scratch,size=8G" -- "$T_TOP/selftests/nfs/guest/nfs.sh" "$(readlink -f "${VM_CACHE:-$T_TOP/build/dl/vm}/nfs")"
done_testing
