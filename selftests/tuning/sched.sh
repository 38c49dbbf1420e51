#!/bin/bash
# The server's sched_ext scheduler: off unless asked for; with sched = ext it runs metadata first and
# the rest of the machine by weight, warns of CPU limits, returns after a CPU hotplug, and names what
# keeps it from loading. SCHED_KERNEL chooses another kernel series than 7.
# lane: vm
# timeout: 900
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
[ -e "$T_TOP/build/bpf/meta_sched.skel.h" ] || [ -e "${B:-build}/bpf/meta_sched.skel.h" ] ||
	skip_all "built without BPF programs: clang or bpftool are missing"
kernel=${SCHED_KERNEL:-7}
vm_need "$kernel"
vm_tap --kernel "$kernel" --icount --timeout 800 -- "$T_TOP/selftests/tuning/guest/sched.sh"
done_testing
