#!/bin/bash
# The bpf tier on Debian's newest kernel, with the module that `make kmod` builds for it: what was seen is answered in the
# kernel without the daemon, stays right between mounts and while everything around it ends. One boot.
# lane: vm
# timeout: 1200
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
vm_kmod 7
vm_tap --timeout 1000 --mem 3G --disk "$T_DIR/scratch,size=8G" -- "$T_TOP/selftests/fast-paths/guest/bpf.sh" "$vm_module"
done_testing
