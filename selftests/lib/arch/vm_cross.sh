# vm_cross.sh: test machines of other architectures. Source it after vm.sh.
# shellcheck shell=bash
#
#   vm_cross_need ARCH [TARGET...]   fetches the machine, and builds the programs and these targets of scripts/cross.sh
#   vm_cross_tap [OPTION...] -- SCRIPT [ARGUMENT...]    vm_tap_steady on that machine, with its programs and a scratch disk
#   vm_cross_cases ARCH              the mount, data and coherence cases, and the unit tests of formats and pages
#   vm_cross_storage ARCH            NVMe passthrough, and an exchange of file systems with this machine
. "$T_TOP/selftests/vm/machine/arch.sh"
. "$T_TOP/selftests/lib/arch/page_size.sh"

vm_cross_need() {
	arch_select "$1"
	vm_need qemu-cross "$arch_kernel-$arch"
	MAKEFLAGS='' "$T_TOP/scripts/cross.sh" "$arch" bin/{claudefsd,mount.claudefs} selftests/progs/kernel_features "${@:2}" \
		>"$T_DIR/cross.log" 2>&1 && return
	not_ok "the programs build for $arch" "$(tail -n 20 "$T_DIR/cross.log")"
	exit 1
}
vm_cross_tap() { # with no directory of the host's PATH, whose programs cannot run there
	local out=$T_TOP/build/cross/$arch/release
	T_BIN=$out/bin T_PROGS=$out/selftests/progs PATH=$out/bin:/usr/sbin:/usr/bin \
		vm_tap_steady --arch "$arch" --timeout 3000 --disk "$T_DIR/scratch,size=8G" "$@"
}

vm_cross_cases() {
	local units=(unit/user/base/test_object_sums unit/user/dev/test_dev unit/user/placement/test_erasure
		unit/user/rpc/test_codec unit/server/meta/test_state_format unit/client/data/test_data_gates)
	local cases=(posix/data posix/fsx coherence/{sequential,appends,pages,shared})
	local checks=(create rename_ listing small_file cached_pages mapped map_stored append ping_pong truncates holes seeks
		copies direct)
	vm_cross_need "$1" "${units[@]/#/selftests/}" selftests/progs/{posix_data,fsx,coherence,appends,sharedfile}
	# shellcheck disable=SC2086 # a list
	T_OPS=${T_OPS-200} T_ROUNDS=${T_ROUNDS-2} T_SECONDS=${T_SECONDS-1} T_RACE_ROUNDS=20 \
		T_CHECKS=${T_CHECKS-${checks[*]}} \
		vm_cross_tap -- "$T_TOP/selftests/vm/guest/in_turn.sh" ${T_STEPS-${cases[*]} ${units[*]}}
}

vm_cross_storage() {
	if [ "$T_ISOLATED" != net ]; then # after the downloads, the host's server gets a network of its own
		vm_cross_need "$1" selftests/progs/{devcheck,instructions}
		T_ISOLATED=net exec unshare --net "$0"
	fi
	arch_select "$1"
	mkdir "$T_DIR/share"
	cluster_start 1G
	cluster_mount a
	try "the host edits small files" page_size_edits "$T_DIR/a/host"
	head -c 5000000 /dev/urandom >"$T_DIR/a/large"
	page_size_sums "$T_DIR/a" >"$T_DIR/share/host.sums"
	cluster_umount a
	try "and takes a backup" "$T_BIN/claudefs" meta backup "$T_DIR/share/host.backup" "$CLUSTER_ADDR"
	cluster_stop
	mv "$T_DIR/store.img" "$T_DIR/store"
	vm_cross_tap --share "$T_DIR/share" --nvme "$T_DIR/store,lba=4096" --nvme "$T_DIR/own,size=1G,lba=4096" \
		--nvme "$T_DIR/spare,size=1G,lba=512" -- "$T_TOP/selftests/portable/guest/large_pages.sh" "$arch_page"
	page_size_adopt "$T_DIR/own" "$T_DIR/share/guest".{backup,sums} $((arch_page < 32768 ? arch_page : 32768))
	cluster_end
}
