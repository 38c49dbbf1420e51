#!/bin/bash
# The BPF program answers opens although the kernel's reply to OPEN is longer than its own, as in
# Linux 7.4. On an older kernel, a test module lengthens the reply.
# lane: vm
# timeout: 900
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
vm_kmod 7
kernel=$(basename "${vm_module%/*}") root=$T_TOP/build/kmod/root
headers=/usr/src/linux-headers-$kernel

in_root() { unshare -mpf --root="$root" --mount-proc=/proc /usr/bin/env -i PATH=/usr/sbin:/usr/bin "$@"; }
build_module() {
	local type
	for type in fuse_in_arg fuse_arg fuse_args; do
		in_root pahole -F btf -C $type "$headers/vmlinux" || return
	done >"$work/fuse_args.h"
	in_root make -C "$headers" M="${work#"$root"}" CONFIG_DEBUG_INFO_BTF_MODULES= modules
}

mkdir share
if printf '%s\n' "$kernel" 7.4 | sort -VC; then
	work=$(mktemp -d "$root/tmp/reply.XXXXXX")
	cleanup rm -r "$work"
	cp "$T_TOP"/selftests/vm/long_reply/* "$work"
	try "the test module is built" build_module || exit 1
	cp "$work/long_reply.ko" share
fi
vm_tap_steady --timeout 800 --share "$T_DIR/share" --disk "$T_DIR/scratch,size=1G,cache=unsafe" \
	-- "$T_TOP/selftests/fast-paths/guest/long_reply.sh" "$vm_module"
done_testing
