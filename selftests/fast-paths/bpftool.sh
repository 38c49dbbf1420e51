#!/bin/bash
# The guide's bpftool commands, as printed, with two mounts on the BPF fast path and a lazy unmount:
# with this machine's bpftool, and with Debian 13's from the root that builds the modules. One boot.
# lane: vm
# timeout: 900
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
vm_kmod 7
vm_tap_steady --timeout 800 --disk "$T_DIR/scratch,size=8G" \
	-- "$T_TOP/selftests/fast-paths/guest/bpftool.sh" "$vm_module"
done_testing
