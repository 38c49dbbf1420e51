#!/bin/bash
# modules.sh old KERNEL_BTF_H | works MODULES | causes DIR: runs in the guest; see ../modules.sh.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse && { [ "$1" = old ] || guest_scratch scratch /mnt; } && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_ISOLATED=''
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm_bpf.sh"
release=$(uname -r)

examine() { report=$("$@" "$T_BIN/claudefs" doctor --json | tr -d '\n'); } # [WRAPPER...]
says() { # FEATURE REGEX WHAT: matches "USED: KERNEL SAYS"
	like "$(sed -nE "s/.*\"feature\": \"$1\", *\"kernel\": \"([^\"]*)\", *\"used\": (\w*).*/\2: \1/p" <<<"$report")" \
		"$2" "doctor, $1: $3"
}
mount_says() { # REGEX WHAT
	cluster_mount a
	like "$(tier a)" "\"unavailable\".*$1" "a mount: $2"
	cluster_umount a
}
accel_says() { # REGEX WHAT FUNCTION ARGUMENT
	# shellcheck disable=SC2016 # the inner shell expands it
	fails "make up ACCEL=1: $2" "^[^"$'\n'"]*$1[^"$'\n'"]*\$" \
		env UP=/mnt/t bash -c '. "$T_TOP/scripts/accel.sh" && "$@"' - "${@:3}"
}
unload() { [ ! -d "/sys/module/$1" ] || wait_for 30 rmmod "$1"; }
# depmod sees only our modules and FUSE: all of them take minutes.
install_modules() { # DIR
	local dir=lib/modules/$release
	{ unload claudefs_fuse && unload claudefs_gate; } || not_ok "the previous modules can be unloaded"
	mkdir -p "/$dir/updates" "index/$dir/updates"
	cp "$1"/*.ko "/$dir/updates" && cp "$1"/*.ko "index/$dir/updates"
	[ ! -d "/$dir/kernel/fs/fuse" ] || cp -r --parents "/$dir/kernel/fs/fuse" index
	depmod -b index 2>/dev/null && cp "index/$dir/modules.dep.bin" "/$dir"
}

works() { # MODULES
	local feature status
	install_modules "$1"
	examine
	for feature in "tier bpf" "tier passthrough" gate "bpf observing" "bpf tables"; do
		says "$feature" '^true: yes$' "works on $release"
	done
	try "claudefs_nfsd loads" modprobe claudefs_nfsd
	cluster_mount a
	mkdir a/dir && head -c 8M /dev/urandom >data && cp data a/dir/file && sync a/dir/file
	try "a file is read back" eval 'cmp data a/dir/file && cmp data a/dir/file'
	stat a/dir >/dev/null
	wait_for 20 is_quiet a stat a/dir
	quiet a "BPF answers a lookup" stat a/dir
	status=$("$T_BIN/claudefs" status "$T_DIR/a")
	like "$status" " [1-9][0-9]* passthrough opens" "a gate was opened"
	cluster_umount a
}

old() { # KERNEL_BTF_H
	is "$(awk '{ print $3 + 0 }' CONVFMT=%.0f OFMT=%.0f "$1" | xargs)" \
		"$(cksum /sys/kernel/btf/{vmlinux,fuse} | cut -d' ' -f1,2 | xargs)" \
		"the BTF from the image and from fuse.ko is the running kernel's"
	examine
	says "tier bpf" '^false: .*too old' "names the kernel's age"
	says gate '^false: .*no FUSE passthrough' "names the missing feature"
	says "bpf observing" '^false: .*too old' "names the kernel's age"
	accel_says "too old" "names the kernel's age" load_module claudefs_fuse
}

refused_modules() { # DIR
	local name
	examine
	says "tier bpf" '^false: .*claudefs_fuse is not installed' "without the module"
	says gate '^false: .*claudefs_gate is not installed' "without the module"

	for name in claudefs_fuse claudefs_nfsd; do
		dmesg -C
		fails "$name with another build's offsets is refused" "Invalid module format" insmod "$1/wrong/$name.ko"
		is "$(dmesg | grep -v taint | grep -c "$name: built for another kernel")" 1 "with one line in the log"
	done
	accel_says "another build" "names it" insert_module "$1/wrong/claudefs_fuse.ko"
	install_modules "$1/wrong"
	examine
	says "tier bpf" '^false: .*built for another kernel' "with that module"
	mount_says "built for another kernel" "names it too"

	install_modules "$1/stripped"
	examine
	says "tier bpf" '^false: .*built without BTF' "with a module that lacks BTF"

	install_modules "$1/probes"
	examine
	says "tier bpf" '^false: .*another version of ClaudeFS' "with another interface"
	says gate '^false: .*version 999' "with another interface"
}

restricted_processes() {
	local feature
	examine setpriv --reuid 65534 --regid 65534 --clear-groups
	for feature in "tier bpf" gate "bpf observing" "bpf tables" sched_ext; do
		says "$feature" '^false: (not known|needs root)' "a user cannot try it"
	done
	examine setpriv --bounding-set -sys_admin,-bpf,-perfmon
	says "bpf observing" '^false: .*was dropped' "root without capabilities"
	examine unshare -Urm
	says "tier bpf" '^false: .*user namespace' "root of a user namespace"
	says "tier passthrough" '^false: .*user namespace' "root of a user namespace"
	examine unshare -m sh -c 'mount -t tmpfs none /sys/kernel/btf && exec "$@"' -
	says "tier bpf" '^false: this kernel has no BTF' "without the kernel's BTF"
}

lock_down() { # MODE
	mountpoint -q /sys/kernel/security || mount -t securityfs none /sys/kernel/security
	echo "$1" >/sys/kernel/security/lockdown
}
locked_down() { # MODULES
	local variable=/sys/firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c
	install_modules "$1"
	lock_down integrity
	examine
	says "tier bpf" '^false: kernel lockdown \(integrity\) requires .* signed' "names lockdown"
	says gate '^false: kernel lockdown \(integrity\)' "names lockdown"
	says "bpf observing" '^true' "needs no module"
	mount_says 'lockdown \(integrity\)' "names lockdown"
	accel_says "lockdown in integrity mode" "names lockdown" insert_module "$1/claudefs_fuse.ko"

	mount -t tmpfs none /sys/firmware && mkdir -p "${variable%/*}" && printf '\6\0\0\0\1' >$variable
	examine
	says "tier bpf" '^false: Secure Boot requires' "names Secure Boot, which the firmware reports"
	umount /sys/firmware

	lock_down confidentiality
	umount /sys/kernel/security
	examine
	says "bpf observing" '^false: kernel lockdown \(confidentiality\)' "names lockdown, also without securityfs"
	says "bpf tables" '^false' "has none"
}

causes() { # DIR
	refused_modules "$1"
	works "$1/right"
	restricted_processes
	locked_down "$1/right"
}

[ "$1" = old ] || cluster_start
"$1" "$2"
[ "$1" = old ] || cluster_end
done_testing
