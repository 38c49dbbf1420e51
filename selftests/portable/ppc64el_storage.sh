#!/bin/bash
# ppc64el with 64 KiB pages: NVMe passthrough, and file systems from and to this machine.
# lane: vm
# timeout: 3600
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
. "$T_TOP/selftests/lib/arch/vm_cross.sh"
vm_cross_storage ppc64el
done_testing
