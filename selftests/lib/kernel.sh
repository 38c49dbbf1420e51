# kernel.sh: what the running kernel offers, found without asking ClaudeFS. Sourced by cluster.sh.
# shellcheck shell=bash
#
#   kernel_has FEATURE          FEATURE is a name that progs/kernel_features prints
#   kernel_has_syncfs           a default mount must receive syncfs(2)
#   kernel_need FEATURE...      skips the case if one is missing
#   kernel_allows FAST-PATH     a mount must be able to use uring, passthrough or bpf now

kernel_has() {
	[[ -z ${CLAUDEFS_TEST_KERNEL-} || $1 != fuse-* ]] || return 1
	case $(cd "$T_DIR" && "$T_PROGS/kernel_features" | sed -n "s/^$1 //p") in
	yes) return 0 ;;
	no) return 1 ;;
	esac
	not_ok "the kernel can be probed for $1"
	exit 1
}

kernel_has_syncfs() { kernel_has fuse-syncfs && [ -w "$(losetup -f 2>/dev/null)" ]; }

kernel_need() {
	local feature
	for feature; do
		kernel_has "$feature" || skip_all "the kernel does not offer $feature"
	done
}

kernel_allows() {
	[ -z "${CLAUDEFS_TEST_KERNEL-}" ] || return 1
	case $1 in
	uring) grep -qsx Y /sys/module/fuse/parameters/enable_uring ;;
	passthrough) kernel_has fuse-passthrough ;;
	bpf) [ -d /sys/module/claudefs_fuse ] || modprobe -n claudefs_fuse 2>/dev/null ;;
	esac
}
