#!/bin/bash
# Other NVMe drives do not matter to a server: a twin with the same identifier, or one that hangs.
# health gives the serial number of a drive that has died.
# lane: vm
# timeout: 900
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
drives=()
for drive in first:1 twin:1 other:2; do
	serial=${drive%:*}
	truncate -s 256M "$serial"
	drives+=(--qemu -drive --qemu "if=none,id=$serial,file=$T_DIR/$serial,format=raw"
		--qemu -device --qemu "nvme,id=c$serial,serial=$serial"
		--qemu -device --qemu "nvme-ns,drive=$serial,bus=c$serial,shared=off,eui64=${drive#*:}")
done
vm_tap --timeout 800 --cpus 1 --disk "$T_DIR/scratch,size=2G" "${drives[@]}" \
	-- "$T_TOP/selftests/nvme/guest/nvme_names.sh"
done_testing
