#!/bin/bash
# Runs the cases tagged "guest: yes" in the VM. They need BPF iterators, which some hosts refuse.
# lane: vm
# timeout: 1200
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
vm_tap --timeout 1000 --mem 3G --disk "$T_DIR/scratch,size=8G" -- "$T_TOP/selftests/vm/guest/cases.sh"
done_testing
