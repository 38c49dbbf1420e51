#!/bin/bash
# The BPF program answers OPEN, FLUSH and RELEASE of cached files.
# T_PARTS="epoch races" runs only those parts of guest/bpf_opens.sh. T_KERNEL=6.12 has no "variants"
# and no "backlog".
# lane: vm
# timeout: 1800
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need "${T_KERNEL:-7}"
vm_kmod "${T_KERNEL:-7}"
read -ra parts <<<"${T_PARTS:-epoch atime races backlog ends variants}"
vm_tap --kernel "${T_KERNEL:-7}" --timeout 1600 --mem 3G --disk "$T_DIR/scratch,size=8G,cache=unsafe" --append fuse.enable_uring=1 \
	-- "$T_TOP/selftests/fast-paths/guest/bpf_opens.sh" "$vm_module" "${parts[@]}"
done_testing
