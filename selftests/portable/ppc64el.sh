#!/bin/bash
# ppc64el with 64 KiB pages: the mount, data and coherence cases.
# lane: vm
# timeout: 3600
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
. "$T_TOP/selftests/lib/arch/vm_cross.sh"
vm_cross_cases ppc64el
done_testing
