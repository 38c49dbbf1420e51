#!/bin/bash
# Coherence and write-back with the large folios of Linux 7.4. On an older kernel, a test module
# enables them. T_SUITES, a regular expression, selects other cases.
# lane: vm
# timeout: 3600
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
vm_kmod 7
kernel=$(basename "${vm_module%/*}") root=$T_TOP/build/kmod/root
mkdir share
if printf '%s\n' "$kernel" 7.4 | sort -VC; then
	work=$(mktemp -d "$root/tmp/folios.XXXXXX")
	cleanup rm -r "$work"
	cp "$T_TOP"/selftests/vm/large_folios/* "$work"
	try "the test module is built" unshare -mpf --root="$root" --mount-proc=/proc \
		/usr/bin/env -i PATH=/usr/sbin:/usr/bin make -C "/usr/src/linux-headers-$kernel" \
		M="${work#"$root"}" CONFIG_DEBUG_INFO_BTF_MODULES= modules || exit 1
	cp "$work/large_folios.ko" share
fi
vm_tap --timeout 3500 --mem 4G --share "$T_DIR/share" --disk "$T_DIR/scratch,size=24G" \
	-- "$T_TOP/selftests/portable/guest/large_folios.sh"
done_testing
