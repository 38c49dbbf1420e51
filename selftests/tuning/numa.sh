#!/bin/bash
# meta_numa_node puts the metadata state on CXL type 3 memory that is online as a node without CPUs.
# lane: vm
# timeout: 400
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
cxl=()
for word in -object memory-backend-ram,id=ram0,size=1G -numa node,nodeid=0,memdev=ram0 \
	-object memory-backend-ram,id=cxlmem,size=256M \
	-device pxb-cxl,bus_nr=12,bus=pcie.0,id=cxl.1 \
	-device cxl-rp,port=0,bus=cxl.1,id=rp0,chassis=0,slot=2 \
	-device cxl-type3,bus=rp0,volatile-memdev=cxlmem \
	-M cxl=on,cxl-fmw.0.targets.0=cxl.1,cxl-fmw.0.size=4G; do
	cxl+=(--qemu "$word")
done
# Linux refuses to commit a CXL region under a hypervisor, where it cannot flush the caches.
VM_CPU=max,la57=off,hypervisor=off vm_tap --mem 1G --disk "$T_DIR/scratch,size=2G" "${cxl[@]}" -- "$T_TOP/selftests/tuning/guest/numa.sh"
done_testing
